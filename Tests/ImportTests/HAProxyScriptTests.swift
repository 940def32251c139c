import Testing

@testable import Import

@Suite struct HAProxyScriptTests {
    @Test(arguments: [
        ("", true), ("pass-header authorization", false), ("pass-header Authorization if { path /a }", true),
        ("pass-header X-Other", true),
    ])
    func scriptsGetAuthorizationOnlyIfItIsPassed(line: String, isWithheld: Bool) throws {
        let proxy = "listen a\nmode http\nbind :81\nuse-fcgi-app b\nserver a 10.0.0.1:9000 proto fcgi"
        let imported = try haproxy("\(proxy)\nfcgi-app b\ndocroot /app\nindex index.php\n\(line)")
        #expect(imported.yaml.contains("HTTP_AUTHORIZATION: \"\"") == isWithheld, "\(imported.yaml)")
        if line.contains(" if ") { expect("no script gets this header", in: imported) }
        expect(#"HTTP_PROXY_AUTHORIZATION: """#, in: imported)
        for phrase in ["no PATH_TRANSLATED", "no AUTH_TYPE", "repeated headers joined"] { expect(phrase, in: imported) }
    }

    @Test func aRedirectToAClientsURLIsReported() throws {
        let proxy = "listen a\nmode http\nbind :81\nhttp-request redirect location"
        expect("cannot be a whole URL", in: try haproxy("\(proxy) %[req.hdr(referer)]"))
        #expect(try haproxy("\(proxy) %[req.hdr(x-scheme)]://a.example/").remarks.isEmpty)
    }

    @Test func afterResponseRulesComeLastOrAreReported() throws {
        let (early, late) = ("http-response set-header X a", "http-after-response set-header X b")
        let server = "server a 10.0.0.1:80"
        expect("{set: {X: b}}", in: try haproxy("listen a\nmode http\nbind :81\n\(late)\n\(early)\n\(server)"))
        let frontend = "defaults\nmode http\nfrontend a\nbind :81\n\(early)\ndefault_backend b"
        expect(
            "the frontend's rules for this header last",
            in: try haproxy("\(frontend)\nbackend b\n\(late)\n\(server)")
        )
    }

    @Test func authenticationCoversOnlyLaterResponses() throws {
        let imported = try haproxy(
            """
            userlist staff
            user a insecure-password b
            listen a
            mode http
            bind :81
            http-request return status 200 if { path /up }
            http-request auth unless { http_auth(staff) }
            http-request return status 204
            """
        )
        expect("{path: /up} respond: {status: 200} - basic_auth:", in: imported)
    }

    @Test func aMonitorURIPointsToTheReadinessEndpoint() throws {
        expect("probe /readyz", in: try haproxy("listen a\nmode http\nbind :81\nmonitor-uri /up"))
    }
}

import HTTPWire
import Testing

@Suite("TLS-related headers")
struct TLSHeaderTests {
    private func rewritten(
        _ headers: String,
        isPeerTrusted: Bool = false,
        requestsCertificates: Bool = false,
        changes: UpstreamRequestChanges? = nil,
        certificate: String = ""
    ) throws -> String {
        let parsed = try #require(ParsedHead(request: "GET / HTTP/1.1\r\nHost: a\r\n\(headers)\r\n"))
        return text(
            parsed.rewrittenRequest(
                scheme: "https",
                isPeerTrusted: isPeerTrusted,
                requestsCertificates: requestsCertificates,
                changes: changes,
                certificate: certificate
            )
        )
    }

    private let forwarded =
        "X-Forwarded-For: 203.0.113.7\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: a\r\n"
        + "X-Forwarded-Port: 443\r\nX-Real-IP: 203.0.113.7\r\n"

    @Test(
        "a spoofed X-Forwarded-Client-Cert is replaced in any letter case",
        arguments: ["X-Forwarded-Client-Cert", "x-forwarded-client-cert", "X-FORWARDED-CLIENT-CERT"]
    )
    func clientCertificate(name: String) throws {
        let kept = "GET / HTTP/1.1\r\nHost: a\r\nA: 1\r\nB: 2\r\n" + forwarded
        let headers = "A: 1\r\n\(name): Subject=root\r\nB: 2\r\n\(name): more\r\n"
        #expect(try rewritten(headers) == kept + "Via: 1.1 apus\r\n\r\n")
        let certificate = String(repeating: "Hash=1;", count: 300)
        #expect(
            try rewritten(headers, certificate: certificate)
                == kept + "X-Forwarded-Client-Cert: \(certificate)\r\nVia: 1.1 apus\r\n\r\n"
        )
    }

    @Test("a trusted proxy's certificate header is kept unless this node requests certificates")
    func trustedProxy() throws {
        let header = "x-forwarded-client-cert: Hash=1\r\n"
        let kept = try rewritten(header, isPeerTrusted: true)
        #expect(kept.contains("\r\n" + header))
        let dropped = try rewritten(header, isPeerTrusted: true, requestsCertificates: true)
        #expect(!dropped.lowercased().contains("client-cert"))
        let own = try rewritten(header, isPeerTrusted: true, requestsCertificates: true, certificate: "Hash=2")
        #expect(own.contains("\r\nX-Forwarded-Client-Cert: Hash=2\r\n") && !own.contains("Hash=1"))
    }

    @Test("a route may override the certificate header", arguments: [false, true])
    func changed(isPeerTrusted: Bool) throws {
        let set = HeaderEdits(droppedNames: ["x-forwarded-client-cert"], lines: [("x-forwarded-client-cert", "none")])
        let other = HeaderEdits(droppedNames: ["x-other"], lines: [])
        func seen(_ headers: HeaderEdits) throws -> [Substring] {
            let changes = UpstreamRequestChanges(headers: headers, host: nil, path: nil)
            return try rewritten(
                "X-Forwarded-Client-Cert: Hash=1\r\n",
                isPeerTrusted: isPeerTrusted,
                requestsCertificates: true,
                changes: changes,
                certificate: "Hash=2"
            ).split(separator: "\r\n").filter { $0.lowercased().hasPrefix("x-forwarded-client-cert") }
        }
        #expect(try seen(set) == ["x-forwarded-client-cert: none"])
        #expect(try seen(other) == ["X-Forwarded-Client-Cert: Hash=2"])
    }

    @Test(
        "similar names are treated like other X-Forwarded headers",
        arguments: [
            "X-Forwarded-Client-Certs", "X-Forwarded-Client-Cer", "X-Forwarded-Xlient-Cert", "X-Forwarder-Client-Cert",
            "Y-Forwarded-Client-Cert", "X-Forwarded-Client-Xert", "Strict-Transport-Security",
        ]
    )
    func similarNames(name: String) throws {
        let line = "\r\n\(name): 1\r\n"
        let trusted = try rewritten("\(name): 1\r\n", isPeerTrusted: true, requestsCertificates: true)
        #expect(trusted.contains(line))
        let others = try rewritten("\(name): 1\r\n")
        #expect(others.contains(line) == !name.hasPrefix("X-Forwarded-"))
    }

    @Test("configured HSTS replaces the backend's, which is otherwise kept")
    func strictTransport() throws {
        let head = "HTTP/1.1 200 OK\r\nA: 1\r\nstrict-transport-security: max-age=1\r\nContent-Length: 0\r\n"
        let parsed = try #require(ParsedHead(response: head + "\r\n"))
        #expect(
            text(parsed.rewrittenResponse(strictTransport: "max-age=60; preload"))
                == "HTTP/1.1 200 OK\r\nA: 1\r\nContent-Length: 0\r\n"
                + "Strict-Transport-Security: max-age=60; preload\r\nConnection: close\r\n\r\n"
        )
        #expect(text(parsed.rewrittenResponse()) == head + "\r\n")
        let changes = HeaderEdits(droppedNames: ["a"], lines: [("b", "2")])
        #expect(
            text(parsed.rewrittenResponse(strictTransport: "max-age=60", changes: changes))
                == "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nb: 2\r\n"
                + "Strict-Transport-Security: max-age=60\r\nConnection: close\r\n\r\n"
        )
    }

    @Test("edits report whether they modify Strict-Transport-Security")
    func concernsStrictTransport() {
        #expect(HeaderEdits(droppedNames: ["STRICT-transport-security"], lines: []).modifiesHSTS)
        #expect(HeaderEdits(droppedNames: [], lines: [("Strict-Transport-Security", "x")]).modifiesHSTS)
        #expect(!HeaderEdits(droppedNames: ["a"], lines: [("strict-transport", "x")]).modifiesHSTS)
    }

    @Test(
        "names similar to Strict-Transport-Security are kept",
        arguments: [
            "Strict-Transport-Securitx", "Strict-Transport-Xecurity", "Strict-Xransport-Security",
            "Xtrict-Transport-Security",
        ]
    )
    func similarResponseNames(name: String) throws {
        let head = "HTTP/1.1 200 OK\r\n\(name): max-age=1\r\nContent-Length: 0\r\n"
        let parsed = try #require(ParsedHead(response: head + "\r\n"))
        #expect(text(parsed.rewrittenResponse(strictTransport: "max-age=60")).contains("\r\n\(name): max-age=1\r\n"))
    }
}

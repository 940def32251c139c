import ApusConfiguration
import Testing

@testable import Import

/// Imported header, path and redirect rules keep their behavior.
@Suite("HAProxy rewrites") struct HAProxyChangeTests {
    @Test(
        "imports legacy request-line rewrites",
        arguments: [
            ("reqrep ^([^\\ :]*)\\ /in/(.*) \\1\\ /\\2", "rewrite: {path_prefix: /}"),
            ("reqirep ^([^\\ ]*)\\ /in/(.*) \\1\\ /out/\\2", "rewrite: {path_prefix: /out}"),
            ("reqrep ^([^\\ ]*\\ /)in[/]?(.*) \\1\\2", "rewrite: {path_prefix: /}"),
        ]
    )
    func oldRewrites(rule: String, written: String) throws {
        let imported = try site("", backend: "\(rule)\n    server a 10.0.0.1:80")
        #expect(imported.yaml.contains("- match: {path_prefix: /in}\n        \(written)"), "\(imported.yaml)")
        #expect(imported.remarks == [])
    }

    @Test(
        "requests with an unsupported path rewrite reach no backend",
        arguments: [
            "reqrep ^GET\\ (.*) GET\\ /in\\1", "http-request set-path /%[rand(7)]",
            "http-request replace-path /a/(.*) /\\1 if { lua.is_new -m bool }",
        ]
    )
    func unknownRewrites(rule: String) throws {
        let imported = try site("http-request deny if { path /no }", backend: "\(rule)\n    server a 10.0.0.1:80")
        let statuses = imported.yaml.matches(of: /status: (\d+)/).map { String($0.output.1) }
        #expect(statuses == ["403", "501"] && !imported.yaml.contains("pool: app"), "\(imported.yaml)")
        #expect(imported.remarks == ["8 returns501 \(rule.replacing("\\ ", with: " "))"])
        let old = try site("", backend: "reqrep ^([^\\ ]*)\\ /old[0-9]*\\ (.*) \\1\\ /\\ \\2\n    server a 10.0.0.1:80")
        #expect(
            old.yaml.contains(#"path_regex: "/old.*"}"#),
            "\(old.yaml)"
        )
        #expect(try site("", backend: "reqrep ^Via:.* Via:x\n    server a 10.0.0.1:80").yaml.contains("pool: app"))
    }

    @Test("too many path rewrites do not expose the original paths")
    func manyRewrites() throws {
        let rules = (1...4).map { "http-request replace-path /\($0)/(.*) /\\1" }.joined(separator: "\n    ")
        let imported = try site("", backend: "\(rules)\n    server a 10.0.0.1:80")
        let routes = try #require(imported.configuration.listeners.first?.routes)
        #expect(routes.map(\.match.path) == ["/1", "/2", "/3", "/4"].map { .prefix($0) } + [nil], "\(imported.yaml)")
        #expect(imported.yaml.matches(of: /status: 501/).count == 4)
    }

    @Test("many path rewrites do not take exponential time", .timeLimit(.minutes(5)))
    func veryManyRewrites() throws {
        let rules = (1...40).map { "http-request replace-path /\($0)/(.*) /\\1" }.joined(separator: "\n    ")
        let imported = try site("\(rules)\n    use_backend other if { path /x }")
        #expect(imported.yaml.matches(of: /status: 501/).count == 40, "\(imported.yaml)")
    }

    @Test("automatic headers have one value and survive del-header")
    func ownFields() throws {
        let added = try site("http-request add-header X-Forwarded-Proto https")
        #expect(added.yaml.contains("request_headers: {set: {X-Forwarded-Proto: https}}"), "\(added.yaml)")
        let removed = try site("option forwardfor\n    http-request del-header X-Forwarded-For")
        #expect(!removed.yaml.contains("remove"), "\(removed.yaml)")
        let several = try site("http-request del-header X-Internal- -m beg")
        #expect(several.remarks == ["4 unprotected http-request del-header X-Internal- -m beg"])
    }

    @Test(
        "redirects keep their targets",
        arguments: [
            ("location /new", "respond: {status: 302, headers: {location: /new}}"),
            ("code 301 location https://b.example%[url]", "redirect: {scheme: https, host: b.example, status: 301}"),
            (
                "code 301 location https://b.example%[path]",
                "redirect: {scheme: https, host: b.example, strip_query: true, status: 301}"
            ),
            (
                "prefix /new drop-query",
                #"respond: {status: 302, headers: {location: "/new${path}"}}"#
            ),
            (
                "location https://b.example%[url,regsub(^/in,)]",
                #"respond: {status: 302, headers: {location: "https://b.example${map:changed}${map:query}"}}"#
            ),
        ]
    )
    func redirects(rule: String, written: String) throws {
        let imported = try site("http-request redirect \(rule) if { path /in }")
        #expect(imported.yaml.contains(written), "\(imported.yaml)")
        #expect(imported.remarks == [])
    }

    @Test("a redirect sets its cookie, and legacy redirects run last")
    func oldRedirects() throws {
        let imported = try site(
            "redirect location /new set-cookie SEEN=1 if { path_beg /in/ }\n    http-request deny if { path /in/x }"
        )
        #expect(imported.yaml.contains(#"response_headers: {add: {Set-Cookie: "SEEN=1; path=/;"}}"#))
        let statuses = imported.yaml.matches(of: /status: (\d+)/).map { String($0.output.1) }
        #expect(statuses == ["403", "302"], "\(imported.yaml)")
    }

    @Test(
        "imports the field and word converters",
        arguments: [
            ("req.cook(sid),field(1,:)", #"^(?:[^:]*:){0}([^:]*)"#), ("path,field(-1,/)", #"([^/]*)$"#),
            ("path,word(2,/)", #"^/*(?:[^/]+/+){1}([^/]+)"#),
        ]
    )
    func parts(sample: String, expression: String) throws {
        let imported = try site("http-request set-header X-Part %[\(sample)]")
        guard case .entries(let entries)? = imported.configuration.maps.first?.tables.first?.source else {
            return #expect(Bool(false), "\(imported.yaml)")
        }
        #expect(entries.map(\.key) == [expression])
    }

    @Test("authentication is kept regardless of the number of rules")
    func manyRules() throws {
        let fields = (1...5).map { "http-request set-header X-\($0) a if { path_beg /\($0)/ }" }.joined(
            separator: "\n    "
        )
        let imported = try haproxy(
            """
            userlist team
                user bob insecure-password secret
            listen web
                mode http
                bind 127.0.0.1:80
                http-request allow if { path /open }
                http-request auth if { path_beg /in/ } !{ http_auth(team) }
                \(fields)
                server a 10.0.0.1:80
            """
        )
        let routes = imported.configuration.listeners[0].routes
        #expect(routes.map { $0.authentication == nil } == [false, true], "\(imported.yaml)")
        #expect(imported.remarks.map { $0.contains("notImported listen web") } == [true])
    }
}

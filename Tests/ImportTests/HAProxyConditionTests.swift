import ApusConfiguration
import Testing

@testable import Import

/// Imported conditions match the same requests and connections.
@Suite("HAProxy conditions") struct HAProxyConditionTests {
    @Test(
        "matches the Host header's port if the ACL has one",
        arguments: [
            ("hdr(host) -i a.example:8080", #"headers: {host: {regex: '(?i)a\.example:8080'}}"#),
            ("hdr(host) -i a.example a.example:8080", "host: a.example"),
            ("hdr_beg(host) -i www.", #"headers: {host: {regex: '(?i)www\..*'}}"#),
            ("hdr_dom(host) -i a.example", #"headers: {host: {regex: '(?i).*?(^|[./:?])a\.example([./:?]|$).*'}}"#),
            ("hdr(host) -m reg -i ^(.+\\.)?a\\.example$", "host: [a.example, \"*.a.example\"]"),
            ("req.hdr(host),field(1,:) -i a.example", "host: a.example"),
        ]
    )
    func hosts(condition: String, written: String) throws {
        let imported = try site("use_backend other if { \(condition) }")
        #expect(imported.yaml.contains("- match: {\(written)}\n        pool: other"), "\(imported.yaml)")
        #expect(imported.remarks == [])
    }

    @Test("notes differences in host and prefix matching")
    func differences() throws {
        let imported = try site(
            "use_backend other if { hdr(host) a.example } { path_beg /in/ }"
        )
        #expect(imported.yaml.contains("host: a.example"), "\(imported.yaml)")
        let comments = imported.outcome.generatedYAML.replacing("\n#  ", with: "")
        #expect(comments.contains("/in/ also matches /in."))
        #expect(
            comments.contains(
                "A host matches with any port; HAProxy treats a Host header with a port as a different host."
            )
        )
    }

    @Test("reports a payload fetch in HTTP mode", arguments: ["payload", "req.payload"])
    func payloadInHTTPMode(fetch: String) throws {
        let imported = try site("use_backend other if { \(fetch)(0,7) -m str SSH-2.0 }")
        #expect(imported.remarks.contains { $0.contains("\(fetch)(0,7)") }, "\(imported.remarks)")
    }

    @Test("converts simple SNI regexes to hostnames")
    func streams() throws {
        let imported = try haproxy(
            """
            frontend tls
                mode tcp
                bind 127.0.0.1:443
                use_backend one if { req.ssl_sni -m reg -i ^(.+\\.)?a\\.example$ }
                default_backend two
            backend one
                mode tcp
                server a 10.0.0.1:443
            backend two
                mode tcp
                server b 10.0.0.2:443
            """
        )
        #expect(imported.configuration.listeners[0].tcpRoutes?.map(\.poolIndex) == [0, 1], "\(imported.yaml)")
        #expect(imported.yaml.contains(#"sni: [a.example, "*.a.example"]"#))
    }

    @Test("a condition on an unset environment variable returns 501")
    func environment() throws {
        let imported = try site("use_backend other if { path_beg \"$PREFIX\" }")
        #expect(imported.yaml.contains("routes:\n      - respond: {status: 501}"), "\(imported.yaml)")
        #expect(imported.remarks.contains { $0.contains("notImported $PREFIX") })
    }

    @Test("hdr_cnt on WebSocket headers becomes a presence test")
    func webSockets() throws {
        let imported = try site("http-request deny if ! { hdr_cnt(Sec-WebSocket-Key) eq 1 } { path_beg /ws/ }")
        #expect(imported.yaml.contains("headers: {sec-websocket-key: {present: false}}"), "\(imported.yaml)")
        #expect(imported.remarks == [])
    }

    @Test("conditions on a path with its query, and on its length")
    func queries() throws {
        let query = try site("http-request deny if { url_sub key= }")
        let maps = Dictionary(uniqueKeysWithValues: query.configuration.maps.map { ($0.name, $0) })
        #expect(maps["is-url"]?.keyTemplate == "${path}${map:query}", "\(query.yaml)")
        #expect(query.yaml.contains("- match: {maps: {is-url: {present: true}}}\n        respond: {status: 403}"))
        let begin = try site("use_backend other if { url_beg /in/ }")
        #expect(begin.yaml.contains("match: {path_prefix: /in}"))
        let long = try site("http-request deny if { path_len gt 60 }")
        #expect(long.yaml.contains(#"match: {path_regex: ".{61,}"}"#), "\(long.yaml)")
    }

    @Test("a backend name may be computed from the request")
    func names() throws {
        let imported = try site("use_backend %[path,field(2,/)]")
        #expect(imported.yaml.contains(#"pool: "${map:path-2}""#), "\(imported.yaml)")
        #expect(imported.remarks == [])
        // A name that no backend has leads to the default one, whatever rule comes next.
        let next = try site("use_backend %[path,field(2,/)] if { path_beg /in/ }\n    use_backend other")
        #expect(
            next.yaml.contains("- match: {path_prefix: /in}\n        pool: app\n      - pool: other"),
            "\(next.yaml)"
        )
        // Rules of such a backend would be lost.
        let ruled = try site("use_backend %[path,field(2,/)]", backend: "http-request deny\n    server a 10.0.0.1:80")
        #expect(ruled.yaml.contains("status: 501"), "\(ruled.yaml)")
    }

    @Test("a frontend without a mode keeps the rules of its backend")
    func modes() throws {
        let imported = try haproxy(
            """
            frontend web
                bind 127.0.0.1:80
                default_backend app
            backend app
                http-request deny unless { hdr(x-key) secret }
                server a 10.0.0.1:80
            """
        )
        #expect(imported.yaml.contains("status: 403") && !imported.yaml.contains("protocol: tcp"), "\(imported.yaml)")
    }
}

import ApusConfiguration
import Testing

@testable import Import

/// Imported limits, timeouts and responses keep their behavior.
@Suite("HAProxy settings") struct HAProxySettingTests {
    @Test("an unset timeout uses HAProxy's fallback")
    func times() throws {
        let imported = try site(
            "timeout http-keep-alive 9s\n    timeout client 15min",
            backend: "timeout connect 7s\n    server a 10.0.0.1:80 maxconn 5"
        )
        let listener = try #require(imported.configuration.listeners.first)
        #expect(listener.timeouts.body == .seconds(900) && listener.timeouts.idle == .seconds(9))
        let pool = try #require(imported.configuration.pools.first)
        #expect(pool.timeouts.connect == .seconds(7) && pool.queue.timeout == .seconds(7))
        #expect(pool.timeouts.response == .seconds(86_400))
        let others = try site("timeout http-request 4s\n    timeout client 8s")
        #expect(others.configuration.listeners[0].timeouts.idle == .seconds(4))
        #expect(others.configuration.pools[0].timeouts.connect == .seconds(120))
    }

    @Test("reports retries above the maximum", arguments: [(2, 3, false), (4, 5, false), (5, 5, true)])
    func attempts(retries: Int, written: Int, isReported: Bool) throws {
        let imported = try site("", backend: "retries \(retries)\n    server a 10.0.0.1:80")
        #expect(imported.configuration.pools.first?.retries?.maxAttempts == written, "\(imported.yaml)")
        #expect(imported.remarks == (isReported ? ["8 changed retries \(retries)"] : []))
        let location = "proxy_next_upstream_tries \(retries + 1); proxy_pass http://10.0.0.1;"
        let other = try nginx("server { listen 80; location / { \(location) } }")
        #expect(other.remarks == (isReported ? ["1 changed proxy_next_upstream_tries \(retries + 1)"] : []))
    }

    @Test("an errorfile with another status becomes a static response")
    func pages() throws {
        let page = "HTTP/1.0 200 OK\r\nCache-Control: no-cache\r\nContent-Type: text/plain\r\n\r\nUser-agent: *\n"
        let imported = try haproxy(
            """
            frontend web
                mode http
                bind 127.0.0.1:80
                use_backend robots if { path /robots.txt }
                default_backend app
            backend robots
                errorfile 503 /robots.http
            backend app
                server a 10.0.0.1:80
            """,
            others: ["/robots.http": page]
        )
        guard case .respond(let response)? = imported.configuration.listeners[0].routes.first?.target else {
            return #expect(Bool(false), "\(imported.yaml)")
        }
        #expect(response.status == 200 && imported.yaml.contains(#"body: "User-agent: *\n""#), "\(imported.yaml)")
    }

    @Test("byte order marks, trailing spaces and CRLF do not change the result")
    func untidyFiles() throws {
        let text = "frontend a\n mode http\n bind :80\n default_backend b\nbackend b\n errorfile 503 /a.http\n"
        let page = "HTTP/1.0 200 OK\nContent-Type: text/plain\n\nbody"
        let clean = try haproxy(text, others: ["/a.http": page])
        let untidy = try haproxy(
            "\u{FEFF}" + text.replacing("\n", with: "\r\n"),
            others: ["/a.http": "\u{FEFF}" + page.replacing("\n", with: " \n")]
        )
        #expect(untidy.yaml == clean.yaml)
    }

    @Test("reports an unsupported bind address")
    func addresses() throws {
        let imported = try site("bind abns@front")
        #expect(imported.remarks == ["4 broken bind abns@front"])
        #expect(imported.configuration.listeners.count == 1)
    }

    @Test("http-reuse never keeps the connections that NTLM needs")
    func connections() throws {
        let imported = try site("", backend: "http-reuse never\n    balance uri whole\n    server a 10.0.0.1:80")
        let pool = try #require(imported.configuration.pools.first)
        #expect(pool.maxIdleConnections > 0 && pool.hashKey == .template("${path}?${query}"), "\(imported.yaml)")
    }

    @Test(
        "hash-balance-factor is imported where HAProxy applies it",
        arguments: [
            ("uri", "consistent", 150, true), ("source", "consistent", 125, true), ("uri", "consistent", 0, false),
            ("uri", "map-based", 150, false), ("leastconn", "consistent", 150, false),
        ]
    )
    func balanceFactor(balance: String, type: String, factor: Int, applies: Bool) throws {
        let lines = [
            "balance \(balance)", "hash-type \(type)", "hash-balance-factor \(factor)", "server a 10.0.0.1:80",
        ]
        let pool = try #require(try site("", backend: lines.joined(separator: "\n    ")).configuration.pools.first)
        #expect(pool.hashBalanceFactor == (applies ? factor : nil))
    }

    @Test("keeps both of two rate limits")
    func limits() throws {
        let rules = [20, 100].map { "http-request deny deny_status 429 if { src_http_req_rate gt \($0) }" }
        let imported = try site(
            "stick-table type ip size 1m store http_req_rate(10s)\n    " + rules.joined(separator: "\n    ")
        )
        #expect(
            imported.configuration.listeners[0].rateLimits.map(\.requestsPerPeriod) == [20, 100],
            "\(imported.yaml)"
        )
    }

    @Test("other deny actions still deny")
    func rejections() throws {
        let withBody = try site(
            #"http-request deny deny_status 429 content-type text/plain string "too much" if { path /in }"#
        )
        #expect(
            withBody.yaml.contains(#"body: too much"#) || withBody.yaml.contains(#"body: "too much""#),
            "\(withBody.yaml)"
        )
        for rule in ["session reject", "connection silent-drop"] {
            let imported = try site("tcp-request \(rule) if { src 10.9.0.0/16 }")
            #expect(imported.yaml.contains("match: {client: 10.9.0.0/16}\n        respond: {status: 403}"), "\(rule)")
        }
        let unknown = try site("tcp-request content look")
        #expect(unknown.remarks == ["4 notImported tcp-request content look"])
    }

    @Test("global TLS options apply to each listener and server")
    func globalTLS() throws {
        let imported = try haproxy(
            """
            global
                ssl-default-bind-options ssl-min-ver TLSv1.3
                ssl-server-verify none
            listen web
                mode http
                bind 127.0.0.1:443 ssl crt /a.pem
                server a 10.0.0.1:443 ssl sni req.hdr(host)
            """,
            others: ["/a.pem": ""]
        )
        #expect(imported.yaml.contains("tls: {certificates: [/a.pem], minimum_version: 1.3}"), "\(imported.yaml)")
        #expect(imported.yaml.contains(#"tls: {server_name: "${host}", verify: false}"#), "\(imported.yaml)")
        let mixed = try site("", backend: "server a 10.0.0.1:443 ssl verify none\n    server b 10.0.0.3:80")
        #expect(mixed.remarks == ["9 broken server b 10.0.0.3:80"])
    }

    @Test("keeps the value of a cookie that ACLs test")
    func marks() throws {
        let condition = "use_backend other if { cook(SITE) one }"
        let single = try site(condition, backend: "cookie SITE insert\n    server a 10.0.0.1:80 cookie one")
        #expect(single.yaml.contains(#"add: {Set-Cookie: "SITE=one; path=/"}"#) && !single.yaml.contains("sticky"))
        let several = try site(
            condition,
            backend: "cookie SITE insert\n    server a 10.0.0.1:80 cookie one\n    server b 10.0.0.3:80 cookie two"
        )
        #expect(several.yaml.contains("sticky") && several.remarks == ["8 changed cookie SITE insert"])
    }

    @Test("dst_port becomes the listener's port")
    func ports() throws {
        let rule = "http-request set-header X-Forwarded-Port %[dst_port]"
        #expect(try !site(rule).yaml.contains("X-Forwarded-Port"))
        let other = try haproxy("listen web\n mode http\n bind :8081\n \(rule)\n server a 10.0.0.1:80\n")
        #expect(other.yaml.contains("set: {X-Forwarded-Port: 8081}"), "\(other.yaml)")
    }
}

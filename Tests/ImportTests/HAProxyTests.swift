import ApusConfiguration
import Base
import Testing

@testable import Import

@Suite("HAProxy import") struct HAProxyTests {
    @Test("parses quotes, escapes, line continuations and named defaults")
    func syntax() throws {
        let imported = try haproxy(
            """
            defaults slow
                mode http
                timeout server 90s
            defaults
                mode tcp
            frontend web from slow
                bind 127.0.0.1:8080,:8081
                http-response set-header X-A "a b"  # comment
                http-response set-header X-B a\\ b\\#c
                http-request deny \\
                    if { path /x }
                default_backend app
            backend app from slow
                server one ${APP_HOST}:8000
            """
        )
        #expect(imported.remarks == [])
        #expect(imported.yaml.contains(##"set: {X-A: "a b", X-B: "a b#c"}"##), "\(imported.yaml)")
        #expect(
            imported.configuration.listeners.map(\.address) == [
                .ip("127.0.0.1", port: 8080), .ip("0.0.0.0", port: 8081),
            ]
        )
        #expect(imported.yaml.contains("routes: *web"))
        #expect(imported.yaml.contains("${env:APP_HOST|backend}:8000"))
        #expect(imported.yaml.contains("timeouts: {connect: 2m, response: 90s, idle: 90s}"))
    }

    @Test("reads pattern and map files")
    func files() throws {
        let others = [
            "/etc/haproxy/office.lst": "# office\n10.0.0.0/8\n",
            "/etc/haproxy/hosts.map": "a.example one\nb.example two\n",
        ]
        let imported = try haproxy(
            """
            frontend web
                mode http
                bind :8080
                http-request deny if { path_beg /admin/ } !{ src -f /etc/haproxy/office.lst }
                use_backend %[req.hdr(host),lower,map(/etc/haproxy/hosts.map,one)]
            backend one
                server a 10.0.0.1:80
            backend two
                server a 10.0.0.2:80
            """,
            others: others
        )
        #expect(imported.remarks == [])
        #expect(imported.yaml.contains("client: {not: 10.0.0.0/8}"))
        #expect(imported.yaml.contains(#"- pool: "${map:hosts}""#), "\(imported.yaml)")
        let map = imported.configuration.maps.first
        #expect(map?.keyTemplate == "${host}" && map?.defaultValue == "one")
        #expect(map?.tables.map(\.kind) == [.hosts])
        #expect(map?.tables.map(\.source) == [.file("/etc/haproxy/hosts.map")])
    }

    @Test("unless rules come last, and legacy redirects follow other rules")
    func unless() throws {
        let imported = try haproxy(
            """
            frontend web
                mode http
                bind :8080
                redirect prefix http://www.a.example code 301 if !{ hdr(host) www.a.example }
                http-request deny deny_status 405 unless { method GET HEAD }
                default_backend app
            backend app
                server a 10.0.0.1:80
            """
        )
        #expect(
            imported.yaml.contains(
                """
                    routes:
                      - match: {host: www.a.example, methods: [GET, HEAD]}
                        pool: app
                      - match: {methods: [GET, HEAD]}
                        redirect: {scheme: http, host: www.a.example, status: 301}
                      - respond: {status: 405}
                """
            ),
            "\(imported.yaml)"
        )
    }

    @Test("routes TCP connections by SNI")
    func streams() throws {
        let imported = try haproxy(
            """
            frontend tls
                bind :443
                mode tcp
                tcp-request inspect-delay 5s
                tcp-request content accept if { req_ssl_hello_type 1 }
                tcp-request connection reject if { src 10.9.0.0/16 }
                use_backend a if { req_ssl_sni -i a.example }
                default_backend b
            backend a
                mode tcp
                server a 10.0.0.1:443 check
            listen db
                bind :5432
                mode tcp
                balance leastconn
                server b 10.0.0.2:5432 send-proxy
            backend b
                server b 10.0.0.3:443
            """
        )
        #expect(imported.remarks == [])
        #expect(
            imported.yaml.contains("- match: {sni: a.example, client: {not: 10.9.0.0/16}}\n        pool: a"),
            "\(imported.yaml)"
        )
        #expect(imported.configuration.pools.first { $0.name == "db" }?.proxyProtocolVersion == .v1)
    }

    @Test("imports the syslog target")
    func logs() throws {
        let text =
            "global\n log 10.0.0.5 len 4096 local2 notice\ndefaults\n mode http\n log global\nlisten web\n bind :8080\n server a 10.0.0.1:80\n"
        let imported = try haproxy(text)
        #expect(
            imported.yaml.hasSuffix("log: {access: syslog, syslog: {address: \"10.0.0.5:514\", facility: local2}}"),
            "\(imported.yaml)"
        )
        let local = try nginx("access_log syslog:server=unix:/dev/log,tag=web; server { location / { return 200; } }")
        #expect(
            local.yaml.hasSuffix("log: {access: {to: syslog, format: combined}, syslog: {facility: local7, tag: web}}"),
            "\(local.yaml)"
        )
    }
}

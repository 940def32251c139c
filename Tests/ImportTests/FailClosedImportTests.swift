import ApusConfiguration
import Testing

@testable import Import

@Suite("Imports fail closed") struct FailClosedImportTests {
    /// Imports a TCP `listen` section whose lines are separated by `|`.
    private func listen(_ text: String) throws -> Imported {
        let lines = text.replacing("SERVER_A", with: "server a 10.0.0.1:1 check")
            .replacing("SERVER_B", with: "server b 10.0.0.2:1 check").replacing("|", with: "\n")
        return try haproxy("listen db\nmode tcp\nbind :81\n" + lines)
    }

    private func servers(_ text: String) throws -> Imported {
        try nginx(
            text.replacing("PASS", with: "proxy_pass http://10.0.0.1;").replacing(
                "RULES",
                with: "allow 10.0.0.0/8; deny all;"
            )
        )
    }

    private func expectOpen(_ imported: Imported, showing expected: String) {
        let output = imported.yaml + imported.outcome.diagnostics.reportLines.joined(separator: "\n")
        #expect(output.contains(expected), "\(output)")
        #expect(imported.outcome.diagnostics.first?.needsAction != true, "\(output)")
    }

    private func expectClosed(_ imported: Imported) {
        #expect(imported.outcome.diagnostics.first?.needsAction == true)
        let hasBackend = imported.yaml.contains(#/10\.0\.0\.1:\d/#)
        #expect(!imported.yaml.contains("pool: ") || !hasBackend, "\(imported.yaml)")
    }

    @Test(
        "translates or reports HAProxy's checks, writers and source addresses",
        arguments: [
            ("SERVER_A", "strict_health: true"),
            ("SERVER_A port 2|SERVER_B port 3", "check_port: 3"),
            ("default-server port 2|SERVER_A|default-server port 3|SERVER_B", "check_port: 2"),
            ("server a 10.0.0.1:2 track web/a|backend web|option httpchk /up|SERVER_A", "check_port: 1"),
            ("server a 10.0.0.1:2 track web/a|backend web|SERVER_A port 3", "check_port: 3"),
            ("server a 10.0.0.3:2 track web/b|backend web|SERVER_A|server b 10.0.0.4:1 track a", "check_address"),
            ("server a 10.0.0.1:2 ssl verify none track web/a|backend web|SERVER_A", "tls: off"),
            ("SERVER_A addr 10.0.9.1", "10.0.9.1:1"),
            ("SERVER_A check-ssl verify none", "tls: {verify: false}"),
            ("SERVER_A ssl verify none no-check-ssl", "tls: off"),
            ("option httpchk|http-check connect ssl sni a.test|SERVER_A", "server_name: a.test"),
            ("option httpchk|http-check expect ! rstatus ^5|SERVER_A", "200-499"),
            (
                "option tcp-check|tcp-check send A\\x00|tcp-check expect min-recv 1 rstring b|SERVER_A",
                "{expect: {regex: b}}"
            ),
            ("option httpchk|option pgsql-check user u|SERVER_A", "type: postgresql"),
            ("option mysql-check user u post-41|SERVER_A", "user: u"),
            ("option smtpchk HELO a.test|SERVER_A", "host: a.test"),
            ("option ldap-check|SERVER_A", "type: ldap"),
            ("balance leastconn|stick on dst|SERVER_A|SERVER_B", "single_active: true"),
            ("SERVER_A on-marked-up shutdown-backup-sessions|SERVER_B backup", "drain_deadline: 0s"),
            ("SERVER_A on-marked-up shutdown-backup-sessions|SERVER_B", "sessions stay on backups"),
            (
                "option tcp-check|tcp-check expect string role:master|use-server a if { srv_is_up(a) }|SERVER_A",
                "only the role check"
            ),
            ("use-server b if { src 10.1.0.0/16 }|SERVER_A port 2|SERVER_B port 3", "pool: db-b"),
            ("tcp-request connection reject if { nbsrv(db) lt 1 }|SERVER_A", "assumes that backends are up"),
            ("source 10.0.0.9|SERVER_A", "source_addresses: 10.0.0.9"),
            ("source 10.0.0.8|SERVER_A source 10.0.0.9", "source_addresses: 10.0.0.9"),
            ("source 0.0.0.0 usesrc clientip|SERVER_A", "only fixed addresses"),
            ("SERVER_A source 10.0.0.9 usesrc client", "only fixed addresses"),
            ("SERVER_A source 10.0.0.9|SERVER_B", "only fixed addresses"),
            ("log 10.0.0.9 local0|SERVER_A", "one log destination"),
            ("mode http|http-request replace-path /a\\/?(.*) \\/\\1|SERVER_A", "\"/${1}\""),
        ]
    )
    func openPools(text: String, expected: String) throws {
        expectOpen(try listen(text), showing: expected)
    }

    @Test(
        "closes a section that could reach a replica or admit a denied client",
        arguments: [
            "option external-check|SERVER_A",
            "SERVER_A agent-check agent-port 2",
            "server a 10.0.0.1:1 track other/a",
            "server a 10.0.0.1:1 track a",
            "server a 10.0.0.1:1 track web/b|backend web|option external-check|SERVER_B",
            "server a 10.0.0.1:1 track web/b|backend web|SERVER_B send-proxy",
            "server a 10.0.0.1:1 track web/b|backend web|server b b.test:1 check",
            "option tcp-check|tcp-check expect ! string slave|SERVER_A",
            "option tcp-check|tcp-check connect|tcp-check connect port 2|SERVER_A",
            "option tcp-check|tcp-check send \"AUTH $UNSET_PASSWORD\"|SERVER_A",
            "SERVER_A addr agent.test",
            "stick on dst|server a 10.0.0.1:1",
            "option redis-check|use-server a if { nbsrv(votes) ge 2 }|SERVER_A",
            "tcp-request connection reject if { nbsrv(db) lt 2 }|SERVER_A",
            "use_backend b if { nbsrv(votes) ge 2 }|SERVER_A|backend b|SERVER_B",
            "mode http|http-request set-src hdr(x-ip)|http-request deny if { src 10.1.0.0/16 }|SERVER_A",
        ]
    )
    func closedPools(text: String) throws {
        expectClosed(try listen(text))
    }

    @Test(
        "translates or reports nginx directives that deny nobody",
        arguments: [
            ("server { set_real_ip_from 10.0.0.9; location / { PASS } }", "trusted_proxies"),
            (
                "server { listen 81 proxy_protocol; real_ip_header proxy_protocol; set_real_ip_from 10.0.0.9; location / { RULES PASS } }",
                "accept_proxy"
            ),
            ("include /gone; http { server { location / { RULES PASS } } }", "cannot read"),
            ("server { location / { proxy_bind 10.0.0.9; PASS } }", "source_addresses: 10.0.0.9"),
            (
                "server { location /a { proxy_bind off; PASS } location / { proxy_bind 10.0.0.9; PASS } }",
                "source_addresses: 10.0.0.9"
            ),
            ("server { location / { proxy_bind $server_addr; PASS } }", "only fixed addresses"),
            (
                "stream { server { listen 81; proxy_bind 10.0.0.9; proxy_pass 10.0.0.1:1; } }",
                "source_addresses: 10.0.0.9"
            ),
            (
                "stream { server { listen 81; proxy_bind $remote_addr transparent; proxy_pass 10.0.0.1:1; } }",
                "only fixed addresses"
            ),
            ("upstream a { least_time header; server 10.0.0.1; }", "algorithm: least_time"),
            ("upstream a { random two least_time=last_byte; server 10.0.0.1; }", "first byte"),
            ("stream { upstream a { least_time connect; server 10.0.0.1:1; } }", "like least_connections"),
            ("stream { server { listen 81; proxy_next_upstream off; proxy_pass 10.0.0.1:1; } }", "retries: off"),
            ("stream { server { listen 81; health_check; proxy_pass 10.0.0.1:1; } }", "type: tcp"),
            ("stream { server { listen 81; access_log /a.log a; proxy_pass 10.0.0.1:1; } }", "from a stream block"),
            ("server { access_log /a.log; location / { RULES PASS } }", "the log moves"),
            ("server { error_log /a.log; location / { RULES PASS } }", "standard error"),
            ("server { listen 81 setfib=1; location / { RULES PASS } }", "setfib=1 of"),
            ("server { location @unused { mystery 1; } location / { RULES PASS } }", "mystery"),
            (
                "server { root /srv; location / { if (-f $uri.html) { rewrite (.*) $1.html break; } if (!-f $request_filename) { PASS } } }",
                "assumed to be missing"
            ),
        ]
    )
    func openServers(text: String, expected: String) throws {
        expectOpen(try servers(text), showing: expected)
    }

    @Test(
        "closes nginx routes whose access rules are incomplete",
        arguments: [
            "server { location / { include /gone; PASS } }",
            "server { include /gone; location / { allow all; PASS } }",
            "geo $a { include /gone; } server { location / { RULES PASS } }",
            "server { location / { limit_except GET { include /gone; } PASS } }",
            "stream { server { listen 81; include /gone; proxy_pass 10.0.0.1:1; } }",
            "stream { server { listen 81; ssl_verify_client on; proxy_pass 10.0.0.1:1; } }",
            "stream { server { listen 81; health_check match=a; proxy_pass 10.0.0.1:1; } }",
            "stream { server { listen 81 proxy_protocol; RULES proxy_pass 10.0.0.1:1; } }",
            "server { listen 81 proxy_protocol; location / { RULES PASS } }",
            "server { set_real_ip_from lb.test; location / { RULES PASS } }",
            "server { set_real_ip_from 10.0.0.9; real_ip_header X-IP; location / { real_ip_header X-Other; RULES PASS } }",
            "server { location / { set_real_ip_from 10.0.0.9; RULES PASS } }",
            "server { set_real_ip_from 10.0.0.9; real_ip_header X-Forwarded-For; location / { real_ip_recursive on; RULES PASS } }",
            "server { set_real_ip_from 10.0.0.9; } server { server_name b; location / { RULES PASS } }",
            "server { location / { set_real_ip_from 10.0.0.9; if ($remote_addr !~ ^10) { return 403; } PASS } }",
            "geo $a { 10.0.0.0/8 1; } server { location / { set_real_ip_from 10.0.0.9; if ($a) { return 403; } PASS } }",
            "server { location / { set_real_ip_from 10.0.0.9; satisfy any; RULES auth_basic a; auth_basic_user_file /users; PASS } }",
        ]
    )
    func closedServers(text: String) throws {
        expectClosed(try servers(text))
    }

    @Test("reports an unknown line or its section", arguments: ImportSourceFormat.haproxySectionKeywords.sorted())
    func sections(kind: String) throws {
        let remarks = try haproxy("\(kind) a\nmystery 1").remarks
        #expect(remarks.contains("2 notImported mystery 1") || remarks.contains("1 notImported \(kind) a"))
    }

    @Test(
        "stream servers that share an upstream keep their own PROXY setting",
        arguments: [["on", "off"], ["off", "on"]]
    )
    func sharedUpstream(values: [String]) throws {
        let blocks = values.enumerated().map { "server { listen 8\($0); proxy_pass a; proxy_protocol \($1); }" }
        let yaml = try servers("stream { upstream a { server 10.0.0.1:1; } \(blocks.joined(separator: " ")) }").yaml
        let pools = yaml.split(separator: "\n  a-2:")
        #expect(pools.map { $0.contains("send_proxy") ? "on" : "off" } == values, "\(yaml)")
    }
}

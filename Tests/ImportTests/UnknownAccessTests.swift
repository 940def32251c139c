import Testing

@testable import Import

@Suite("Unknown access rules") struct UnknownAccessTests {
    private func expect(_ imported: Imported, isClosed: Bool) {
        #expect(imported.outcome.diagnostics.contains { $0.needsAction } == isClosed, "\(imported.remarks)")
        #expect(imported.yaml.contains("pool: ") != isClosed, "\(imported.yaml)")
    }

    @Test(
        arguments: [
            "auth_pam a;", "auth_ldap a;", "auth_gss on;", "shib_request /a;", "auth_jwt_enabled on;",
            "SecRulesEnabled;",
            "rewrite_by_lua_block { a() }", "js_header_filter a;", "nchan_authorize_request /a;", "acme_sso on;",
            "mystery { deny all; }", "js_challenge on;",
        ],
        [
            "RULE server { location / { PASS } }", "server { location / { RULE PASS } }",
            "server { location / { try_files /dev/null @a; } location @a { RULE PASS } }",
            "stream { server { listen 81; RULE proxy_pass 10.0.0.1:1; } }",
        ]
    )
    func nginxCloses(rule: String, layout: String) throws {
        let text = layout.replacing("RULE", with: rule).replacing("PASS", with: "proxy_pass http://10.0.0.1;")
        expect(try nginx(text), isClosed: true)
    }

    @Test(arguments: [
        "auth_pam off; auth_pam_service_name a;", "ldap_server a { require valid_user; }", "log_by_lua_block { a() }",
        "more_set_headers a;", "nchan_access_control_allow_origin a;", "rtmp { deny publish all; }", "mystery { a b; }",
        "passenger_ruby /a;", "upload_store_access user:r;",
    ])
    func nginxStaysOpen(rule: String) throws {
        expect(try nginx("\(rule) server { location / { proxy_pass http://10.0.0.1; } }"), isClosed: false)
    }

    @Test(arguments: [
        ("http-request oidc-sso", true), ("filter waf", true), ("http-response return status 403", true),
        ("filter lua.a", true),
        ("tcp-request content lua.a", true),
        ("tcp-response content reject", true), (".if A|.else|http-request deny|.endif", true),
        (".if A|.else|.if B|.endif|http-request auth|.endif", true),
        (".if A|http-request allow|.endif|http-request deny if { path /a }", true),
        (".if A|acl a src 10.0.0.1|.endif|http-request deny if !a", true),
        (".if A|.else|use_backend nobody|.endif", true), (".if A|.else|use_backend other|.endif", false),
        (".if A|http-request deny if { path /a }|.else|maxconn 9|.endif", false), ("filter mystery", false),
        ("http-request allow if { lua.a -m bool }|http-request deny", true),
        ("http-request allow if { lua.a -m bool }", false),
        ("tcp-request content set-var(txn.auth) src", false),
    ])
    func haproxyRules(lines: String, isClosed: Bool) throws {
        expect(try site(lines.replacing("|", with: "\n")), isClosed: isClosed)
    }

    @Test(arguments: [
        ("http_filters: [{name: envoy.filters.http.api_key_auth}]", true),
        ("http_filters: [{name: envoy.filters.http.ext_proc}]", true),
        ("http_filters: [{name: a, typed_config: {b: [{'@type': envoy.extensions.filters.http.rbac.v3.RBAC}]}}]", true),
        ("upgrade_configs: [{upgrade_type: websocket, filters: [{name: envoy.filters.http.rbac}]}]", true),
        ("http_filters: [{name: envoy.filters.http.grpc_json_transcoder}]", false), ("access_log_options: {}", false),
    ])
    func envoyFilters(field: String, isClosed: Bool) throws {
        let text = """
            clusters: [{name: a, hosts: [{socket_address: {address: 10.0.0.1, port_value: 80}}]}]
            listeners:
            - address: {socket_address: {address: 127.0.0.1, port_value: 81}}
              filter_chains:
              - filters:
                - name: envoy.filters.network.http_connection_manager
                  typed_config:
                    \(field)
                    route_config: {virtual_hosts: [{domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: a}}]}]}
            """
        expect(try Imported(text, "/envoy.yaml", from: .envoy), isClosed: isClosed)
    }

    @Test func otherDirectivesAreReportedAsUnchecked() throws {
        for imported in [try nginx("mystery 1;"), try site("mystery 1")] {
            #expect(imported.outcome.diagnostics.reportLines.contains { $0.hasSuffix("not checked for safety") })
        }
    }

    @Test(arguments: [("verify required", true), ("alpn h2", false)])
    func certificateList(options: String, isClosed: Bool) throws {
        let text = "listen a\nmode http\nbind :81 ssl crt-list /list\nserver a 10.0.0.1:1"
        expect(try haproxy(text, others: ["/list": "/a.pem [\(options)] a.test", "/a.pem": ""]), isClosed: isClosed)
    }
}

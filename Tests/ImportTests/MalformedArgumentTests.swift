import Testing

@testable import Import

@Suite("Importing malformed arguments")
struct MalformedArgumentTests {
    @Test(
        "produces a valid configuration from malformed HAProxy arguments",
        arguments: [
            "monitor-net /",
            "retries 9223372036854775807",
            "http-request deny if { path_len lt -9223372036854775808 }",
            "\"http-request set-var\"",
            "server b 127.0.0.1:+9223372036854775807",
        ]
    )
    func haproxyArguments(line: String) throws {
        let text = """
            listen web
                mode http
                bind 127.0.0.1:80
                \(line)
                server a 127.0.0.1:81
            """
        _ = try Imported(text, "/etc/proxy.conf", from: .haproxy)
    }

    @Test(
        "produces a valid configuration from malformed nginx arguments",
        arguments: [
            "upstream app { server a \"\"; }",
            "upstream app { server a =; }",
            "upstream app { server a; sticky cookie c \"\"; }",
            "upstream app { server a weight=-9223372036854775808; server a weight=-1; }",
            "limit_req zone=z burst=9223372036854775807;",
            "large_client_header_buffers 1000 999999999g;",
            "large_client_header_buffers -9223372036854775808 8k;",
            "deny \"\";",
            "allow /;",
        ]
    )
    func nginxArguments(line: String) throws {
        let text = """
            limit_req_zone $binary_remote_addr zone=z:1m rate=1r/s;
            \(line)
            server { listen 80; location / { proxy_pass http://app; } }
            """
        _ = try Imported(text, "/etc/proxy.conf", from: .nginx)
    }

    @Test(
        "produces a valid configuration from malformed Envoy arguments",
        arguments: [
            "timeout: {seconds: 9223372036854775807}",
            "retry_policy: {retry_on: 5xx, num_retries: 9223372036854775807}",
            "request_mirror_policies: [{cluster: app, runtime_fraction: {default_value: {numerator: -inf}}}]",
            "common_lb_config: {healthy_panic_threshold: {value: nan}}",
            "common_lb_config: {healthy_panic_threshold: {value: 9223372036854775807}}",
            "health_checks: [{http_health_check: {path: /, expected_statuses: [{start: -1, end: 9223372036854775807}]}}]",
        ]
    )
    func envoyArguments(line: String) throws {
        // Each field belongs to either the route or the cluster.
        let text = """
            static_resources:
              listeners:
              - address: {socket_address: {address: 127.0.0.1, port_value: 80}}
                filter_chains:
                - filters:
                  - name: envoy.filters.network.http_connection_manager
                    typed_config:
                      route_config:
                        virtual_hosts:
                        - domains: ["*"]
                          routes:
                          - match: {prefix: /}
                            route:
                              cluster: app
                              \(line)
              clusters:
              - name: app
                hosts: [{socket_address: {address: 127.0.0.1, port_value: 81}}]
                \(line)
            """
        _ = try Imported(text, "/etc/proxy.conf", from: .envoy)
    }

    @Test("denies all clients if a network is invalid", arguments: ["/", "//", "256.0.0.0/1"], ["if", "unless"])
    func invalidNetwork(network: String, keyword: String) throws {
        let imported = try site("http-request deny \(keyword) { src \(network) }")
        #expect(imported.yaml.contains("- respond: {status: 403}"))
        #expect(!imported.remarks.isEmpty)
    }

    @Test("keeps a deny rule whose ports cannot be imported", arguments: ["80:90", "/", "gt 79"])
    func unsupportedPorts(ports: String) throws {
        let imported = try site("http-request deny if { dst_port \(ports) }")
        #expect(imported.yaml.contains("- respond: {status: 403}"))
        #expect(!imported.remarks.isEmpty)
    }
}

import ApusConfiguration
import Testing

@testable import Import

@Suite("Envoy import") struct EnvoyTests {
    private static let listener = """
        - name: web
          address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
          filter_chains:
          - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                route_config:
                  virtual_hosts:
                  - name: shop
                    domains: [shop.example, "*.shop.example"]
                    routes: ROUTES
        """

    private func imported(
        _ routes: String,
        clusters: String = "[{name: a, hosts: [{socket_address: {address: 10.0.0.1, port_value: 80}}]}]"
    ) throws -> Imported {
        let listener = Self.listener.replacing("ROUTES", with: routes).replacing("\n", with: "\n  ")
        return try Imported("static_resources:\n  listeners:\n  \(listener)\n  clusters: \(clusters)\n", "envoy.yaml")
    }

    @Test("a header variable without an equivalent is reported", arguments: ["%PROTOCOL%", "%UPSTREAM_HOST%"])
    func unsupportedVariable(variable: String) throws {
        let headers = "request_headers_to_add: [{header: {key: x-a, value: '\(variable)'}}]"
        let result = try imported("[{match: {prefix: /}, route: {cluster: a}, \(headers)}]")
        #expect(result.remarks.contains { $0.hasSuffix("notImported \(variable)") })
        #expect(!result.yaml.contains("${scheme}"))
    }

    @Test(
        "conditions",
        arguments: [
            ("{prefix: /a/}", "path_prefix: /a"), ("{path: /a}", "path: /a"),
            ("{safe_regex: {regex: \"/[0-9]+\"}}", "path_regex: \"/[0-9]+\""),
            ("{prefix: /, headers: [{name: x, string_match: {exact: y}}]}", "headers: {x: y}"),
            ("{prefix: /, headers: [{name: \":method\", exact_match: PUT}]}", "methods: PUT"),
            ("{prefix: /, query_parameters: [{name: v, string_match: {prefix: b}}]}", "query: {v: {prefix: b}}"),
        ]
    )
    func conditions(match: String, written: String) throws {
        let imported = try imported("[{match: \(match), route: {cluster: a}}]")
        #expect(
            imported.yaml.contains("- match: {host: [shop.example, \"*.shop.example\"], \(written)}\n        pool: a"),
            "\(imported.yaml)"
        )
        #expect(imported.remarks == [])
    }

    @Test("imports weighted clusters and route actions from JSON")
    func actions() throws {
        let imported = try imported(
            """
            [{"match": {"prefix": "/v1/"}, "request_headers_to_add": [{"header": {"key": "x-env", "value": "prod"}, "append": false}],
              "route": {"prefix_rewrite": "/", "timeout": "2s", "retry_policy": {"retry_on": "5xx", "num_retries": 2},
              "weighted_clusters": {"clusters": [{"name": "a", "weight": 90}, {"name": "b", "weight": 10}]}}}]
            """.replacing("\n", with: " "),
            clusters:
                "[{name: a, hosts: [{socket_address: {address: 10.0.0.1, port_value: 80}}]}, {name: b, hosts: [{socket_address: {address: 10.0.0.2, port_value: 80}}]}]"
        )
        #expect(imported.yaml.contains("pools: [{pool: a, weight: 90}, {pool: b, weight: 10}]"), "\(imported.yaml)")
        #expect(imported.yaml.contains("rewrite: {path_prefix: /}"))
        #expect(imported.yaml.contains("retries: {on: [connect_failure, reset, 500, 502, 503, 504], attempts: 3}"))
        #expect(imported.yaml.contains("request_headers: {set: {x-env: prod}}"))
        #expect(imported.remarks == [])
    }

    @Test("a route to an EDS cluster returns 501")
    func dynamicClusters() throws {
        let imported = try imported(
            "[{match: {prefix: /}, route: {cluster: b}}]",
            clusters: "[{name: b, type: EDS, eds_cluster_config: {}}]"
        )
        #expect(
            imported.yaml.contains("respond: {status: 501}") && !imported.yaml.contains(":8000"),
            "\(imported.yaml)"
        )
        #expect(imported.remarks.map { $0.split(separator: " ").last } == ["b", "eds_cluster_config"])
    }

    @Test("imports basic authentication, JWT and CORS")
    func access() throws {
        let filters = """
            [{name: cors}, {name: envoy.filters.http.basic_auth, typed_config: {users: {inline_string: "bob:{SHA}2kuSN7rMzfGcB2DKt67EqDWQELA="}}}]
            """
        let cors = "{allow_origin_string_match: [{exact: \"https://app.example\"}], allow_methods: \"GET, PUT\"}"
        let host = "{domains: [\"*\"], cors: \(cors), routes: [{match: {prefix: /}, route: {cluster: a}}]}"
        let manager = "{http_filters: \(filters), route_config: {virtual_hosts: [\(host)]}}"
        let imported = try Imported(
            """
            listeners:
            - address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
              filter_chains: [{filters: [{name: http_connection_manager, typed_config: \(manager)}]}]
            clusters: [{name: a, hosts: [{socket_address: {address: 10.0.0.1, port_value: 80}}]}]
            """,
            "envoy.yaml"
        )
        #expect(imported.yaml.contains("basic_auth: {users: {bob: "), "\(imported.yaml)")
        #expect(
            imported.yaml.contains("cors: {origins: [\"https://app.example\"], methods: [GET, PUT], headers: [accept]}")
        )
    }

    private static let verified = "transport_socket: {typed_config: {common_tls_context: {validation_context: CHECKS}}}"

    @Test(
        "reports unsupported nested cluster fields",
        arguments: [
            ("health_checks: [{http_health_check: {path: /, receive: []}}]", "receive"),
            ("outlier_detection: {success_rate_minimum_hosts: 3}", "success_rate_minimum_hosts"),
            ("circuit_breakers: {thresholds: [{max_retries: 3}]}", "max_retries"),
            ("circuit_breakers: {thresholds: [{priority: HIGH}]}", "priority"),
            ("max_requests_per_connection: 1", "max_requests_per_connection"),
            ("least_request_lb_config: {slow_start_config: {}}", "least_request_lb_config"),
            (
                "typed_extension_protocol_options: "
                    + "{envoy.extensions.upstreams.http.v3.HttpProtocolOptions: {auto_config: {}}}", "auto_config"
            ),
            ("load_assignment: {endpoints: [{lb_endpoints: [{health_status: DRAINING}]}]}", "health_status"),
            ("transport_socket: {typed_config: {common_tls_context: {tls_params: {ecdh_curves: []}}}}", "ecdh_curves"),
            (verified.replacing("CHECKS", with: "{verify_certificate_spki: [a]}"), "verify_certificate_spki"),
        ]
    )
    func partsOfClusters(part: String, field: String) throws {
        let imported = try imported("[{match: {prefix: /}, route: {cluster: a}}]", clusters: Self.cluster(with: part))
        #expect(imported.diagnostics.map(\.directive) == [field])
    }

    @Test func importsSlowStartWithoutHealthCheck() throws {
        let cluster = Self.cluster(with: "slow_start_config: {slow_start_window: 9s}")
        let imported = try imported("[{match: {prefix: /}, route: {cluster: a}}]", clusters: cluster)
        #expect(imported.configuration.pools[0].slowStart?.window == .seconds(9))
    }

    @Test func reportsUnsupportedRetrySettings() throws {
        let policy = "{retry_on: \"5xx,unavailable\", retry_back_off: {base_interval: 1s}}"
        let imported = try imported("[{match: {prefix: /}, route: {cluster: a, retry_policy: \(policy)}}]")
        #expect(Set(imported.diagnostics.map(\.directive)) == ["retry_back_off", "retry_on: unavailable"])
    }

    @Test(arguments: ["{filename: /gone/ca.pem}", "{inline_string: a}"])
    func poolWithMissingCATrustsNoBackend(trustedCA: String) throws {
        let part = Self.verified.replacing("CHECKS", with: "{trusted_ca: \(trustedCA)}")
        let imported = try imported("[{match: {prefix: /}, route: {cluster: a}}]", clusters: Self.cluster(with: part))
        #expect(imported.yaml.contains("tls: {server_name: ca-missing.invalid}"), "\(imported.yaml)")
    }

    @Test func rawBufferIsPlaintext() throws {
        let part = "transport_socket: {name: envoy.transport_sockets.raw_buffer, typed_config: {}}"
        let imported = try imported("[{match: {prefix: /}, route: {cluster: a}}]", clusters: Self.cluster(with: part))
        #expect(!imported.yaml.contains("tls"), "\(imported.yaml)")
    }

    private static func cluster(with part: String) -> String {
        "[{name: a, hosts: [{socket_address: {address: 10.0.0.1, port_value: 80}}], \(part)}]"
    }
}

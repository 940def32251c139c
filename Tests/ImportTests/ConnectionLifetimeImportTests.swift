import ApusConfiguration
import Testing

@Suite("Importing limits on a connection's age and requests") struct ConnectionLifetimeImportTests {
    @Test(arguments: [("50", 50), ("0", 1), ("4294967295", 1_000_000_000)])
    func fromNginx(requests: String, expected: Int) throws {
        let imported = try nginx(
            "http { keepalive_time 3m; server { listen 8080; keepalive_requests \(requests); return 204; } }"
        )
        let limits = imported.configuration.listeners[0].limits
        #expect(limits.maxConnectionAge == .seconds(180) && limits.requestsPerConnection == expected)
    }

    @Test(arguments: [0, 50])
    func fromEnvoy(requests: Int) throws {
        let yaml = """
            static_resources:
              listeners:
              - address: {socket_address: {address: 127.0.0.1, port_value: 8080}}
                filter_chains:
                - filters:
                  - name: envoy.filters.network.http_connection_manager
                    typed_config:
                      common_http_protocol_options: {max_connection_duration: 90s, max_requests_per_connection: \(requests)}
                      route_config:
                        virtual_hosts: [{domains: ["*"], routes: [{match: {prefix: /}, direct_response: {status: 204}}]}]
            """
        let imported = try Imported(yaml, "envoy.yaml")
        let limits = imported.configuration.listeners[0].limits
        #expect(limits.maxConnectionAge == .seconds(90))
        #expect(limits.requestsPerConnection == (requests == 0 ? nil : requests))
        #expect(!imported.remarks.contains { $0.contains("max_") })
    }
}

import ApusConfiguration
import Base
import Testing

@testable import Import

/// Partial configurations, as found in tutorials.
@Suite("Fragments") struct FragmentTests {
    @Test("a lone upstream becomes a pool with a placeholder listener")
    func upstream() throws {
        let text =
            "upstream api_servers {\n    ip_hash; # Route by client IP\n    server backend1:8000;\n    server backend2:8000;\n    keepalive 32;\n}\n"
        let imported = try Imported(text, "snippet.txt")
        #expect(
            imported.yaml == """
                listeners:
                  web:
                    address: 0.0.0.0:8080
                    pool: api_servers
                pools:
                  api_servers:
                    algorithm: ip_hash
                    backends:
                      - backend1:8000
                      - backend2:8000
                    keepalive: 32
                """
        )
        #expect(imported.outcome.generatedYAML.contains("# PLACEHOLDER: the source has no listen address"))
        #expect(imported.remarks == [])
    }

    @Test("the brace of a block may have a line of its own")
    func braceBelow() throws {
        let imported = try Imported("upstream api\n{\n  server 10.0.0.1:80;\n}\n", "snippet.txt")
        #expect(imported.yaml.contains("  api:\n    backends: [\"10.0.0.1:80\"]"), "\(imported.yaml)")
        #expect(imported.remarks == [])
    }

    @Test("a lone Envoy health check gets a pool with placeholder backends")
    func healthCheck() throws {
        let text = """
            # Envoy health check
            health_checks:
            - timeout: 1s
              interval: 5s
              healthy_threshold: 1
              unhealthy_threshold: 3
              http_health_check:
                path: /health
                expected_statuses: [200]
            """
        let check = """
                health_check:
                  path: /health
                  expected_statuses: 200
                  interval: 5s
                  timeout: 1s
                  healthy_threshold: 1
                  unhealthy_threshold: 3
            """
        let imported = try Imported(text, "snippet.txt")
        #expect(imported.yaml.contains(check), "\(imported.yaml)")
        #expect(imported.outcome.generatedYAML.contains("# PLACEHOLDER: the source has no backends"))
        #expect(imported.remarks == [])
    }

    @Test("a server without listen uses nginx's default port")
    func server() throws {
        let imported = try Imported("server { location / { proxy_pass http://127.0.0.1:3000; } }", "site.conf")
        #expect(imported.configuration.listeners.map(\.address) == [.ip("0.0.0.0", port: 80)])
    }
}

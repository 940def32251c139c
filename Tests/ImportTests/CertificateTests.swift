import ApusConfiguration
import Testing

@testable import Import

/// Virtual hosts that share an address but have separate certificates.
@Suite("Certificates of several sites") struct CertificateTests {
    private func sites(_ one: String, _ other: String) throws -> Imported {
        let servers = [("a", one), ("b", other)].map { name, text in
            "server { listen 443 ssl; server_name \(name).example; \(text) location / { return 204; } }"
        }
        return try nginx(
            "ssl_certificate /a.pem; ssl_certificate_key /a.pem; " + servers.joined(separator: "\n"),
            others: ["/a.pem": "", "/ca.pem": "", "/other.pem": ""]
        )
    }

    private static let required = "ssl_client_certificate /ca.pem; ssl_verify_client on;"

    @Test(
        "a server still requires a client certificate next to one that does not",
        arguments: ["", "ssl_client_certificate /ca.pem; ssl_verify_client optional;"]
    )
    func requiredByOne(other: String) throws {
        let yaml = try sites(other, Self.required).yaml
        #expect(yaml.contains("client_certificates: {ca: /ca.pem, verify_depth: 1, mode: optional}"), "\(yaml)")
        let rejection = "- match: {host: b.example, maps: {client-verify: NONE}}\n        respond: {status: 400}"
        #expect(yaml.contains("routes:\n      \(rejection)"), "\(yaml)")
    }

    @Test("a certificate from one server's CA is not accepted by another server")
    func twoCAs() throws {
        let imported = try sites(Self.required, Self.required.replacing("/ca.pem", with: "/other.pem"))
        #expect(
            imported.yaml.contains("- match: {host: b.example}\n        respond: {status: 403}"),
            "\(imported.yaml)"
        )
        #expect(imported.remarks == ["2 denied ssl_verify_client on"])
    }

    @Test("reports a missing certificate even if the listener has another")
    func oneMissing() throws {
        let imported = try sites("", "ssl_certificate /gone.pem; ssl_certificate_key /gone.key;")
        #expect(imported.remarks == ["1 fileMissing /gone.pem", "1 fileMissing /gone.key"])
    }

    /// The first route of a listener that has lost its TLS.
    static let rejection = "- match: {client: [0.0.0.0/0, \"::/0\", unix]}\n        respond: {status: 503}"

    @Test(
        "a site without a usable certificate is not served in plaintext",
        arguments: ["ssl_certificate /gone.pem;", "ssl_certificate $ssl_server_name.pem;", ""]
    )
    func noneThere(certificate: String) throws {
        let imported = try nginx("server { listen 443 ssl; \(certificate) location / { proxy_pass http://10.0.0.1; } }")
        #expect(imported.yaml.contains("routes:\n      \(Self.rejection)"), "\(imported.yaml)")
        #expect(imported.configuration.listeners[0].routes.count == 2)
        #expect(imported.outcome.diagnostics.reportLines.contains { $0.contains("https returns 503 for all requests") })
    }

    @Test("a TCP listener with a missing certificate does not proxy plaintext")
    func connections() throws {
        let imported = [
            try haproxy("listen db\n mode tcp\n bind :5433 ssl crt /gone.pem\n server a 10.0.0.1:5432"),
            try nginx("stream { server { listen 5433 ssl; proxy_pass 10.0.0.1:5432; } }"),
        ]
        for imported in imported {
            #expect(!imported.yaml.contains(":5433"), "\(imported.yaml)")
            #expect(imported.outcome.diagnostics.reportLines.contains { $0.contains(" is disabled") })
        }
    }

    @Test("imports the client CA and ALPN of a bind and reports other TLS options")
    func optionsOfBind() throws {
        let imported = try haproxy(
            "listen db\n mode tcp\n bind :81 ssl crt /a.pem verify required ca-verify-file /ca.pem alpn h2,http/1.1\n"
                + " server a 10.0.0.1:81 ssl verify none ssl-min-ver TLSv1.3",
            others: ["/a.pem": "", "/ca.pem": ""]
        )
        #expect(imported.yaml.contains("client_certificates: {ca: /ca.pem}"), "\(imported.yaml)")
        #expect(imported.yaml.contains("alpn: [h2, http/1.1]"), "\(imported.yaml)")
        #expect(imported.remarks.contains("4 changed ssl-min-ver TLSv1.3 of server a"), "\(imported.remarks)")
    }

    private func chains(_ one: String, _ other: String) throws -> Imported {
        let routes =
            "{virtual_hosts: [{domains: ['*'], routes: [{match: {prefix: /}, direct_response: {status: 204}}]}]}"
        let filters = "[{name: http_connection_manager, typed_config: {route_config: \(routes)}}]"
        let pair = "tls_certificates: [{certificate_chain: {filename: /a.pem}, private_key: {filename: /a.pem}}]"
        let chains = [("a", one), ("b", other)].map { name, checks in
            let common = checks.isEmpty ? pair : "\(pair), validation_context: {\(checks)}"
            let context = "{require_client_certificate: \(!checks.isEmpty), common_tls_context: {\(common)}}"
            return
                "{filter_chain_match: {server_names: [\(name).example]}, tls_context: \(context), filters: \(filters)}"
        }
        let address = "{socket_address: {address: 0.0.0.0, port_value: 443}}"
        return try Imported(
            "listeners: [{address: \(address), filter_chains: [\(chains.joined(separator: ", "))]}]",
            "envoy.yaml",
            others: ["/a.pem": "", "/ca.pem": "", "/other.pem": ""],
            from: .envoy
        )
    }

    @Test(
        "an Envoy filter chain accepts no additional client certificates",
        arguments: [
            ("", "", "{host: a.example, maps: {client-verify: NONE}}"),
            ("", "trusted_ca: {filename: /other.pem}", "{host: a.example}"),
            (", match_subject_alt_names: [{exact: c}]", "trusted_ca: {filename: /ca.pem}", "{host: a.example}"),
        ]
    )
    func chainsOfEnvoy(more: String, other: String, refused: String) throws {
        let yaml = try chains("trusted_ca: {filename: /ca.pem}\(more)", other).yaml
        #expect(yaml.contains("- match: \(refused)\n        respond: {status: 403}"), "\(yaml)")
        #expect(yaml.contains("- match: {host: b.example}\n        respond: {status: 204}"), "\(yaml)")
    }
}

import ApusConfiguration
import Testing

@Suite("An import accepts the same audiences as the original") struct JWTAudienceImportTests {
    private func settings(of imported: Imported) throws -> Route.JWTAuth {
        let all: [Route.JWTAuth] = imported.configuration.listeners[0].routes.compactMap {
            if case .token(let tokens) = $0.authentication { tokens } else { nil }
        }
        return try #require(all.first, "\(imported.yaml)")
    }

    @Test func fromNginx() throws {
        let location = "auth_jwt a; auth_jwt_key_file /keys; proxy_pass http://10.0.0.1;"
        let imported = try nginx("server { location / { \(location) } }", others: ["/keys": ""])
        #expect(try settings(of: imported).acceptsAnyAudience)
    }

    @Test(arguments: [[], ["api"]])
    func fromEnvoy(audiences: [String]) throws {
        let provider = "{p: {audiences: \(audiences), remote_jwks: {http_uri: {uri: 'https://login.test/k'}}}}"
        let rules = "[{match: {prefix: /}, requires: {provider_name: p}}]"
        let imported = try Imported(
            """
            listeners:
            - address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
              filter_chains:
              - filters:
                - name: envoy.filters.network.http_connection_manager
                  typed_config:
                    http_filters: [{name: jwt_authn, typed_config: {providers: \(provider), rules: \(rules)}}]
                    route_config: {virtual_hosts: [{domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: a}}]}]}
            clusters: [{name: a, hosts: [{socket_address: {address: 10.0.0.1, port_value: 80}}]}]
            """,
            "envoy.yaml"
        )
        let tokens = try settings(of: imported)
        #expect(tokens.audiences == audiences && tokens.acceptsAnyAudience == audiences.isEmpty)
    }
}

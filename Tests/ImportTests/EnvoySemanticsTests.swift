import ApusConfiguration
import Testing

@testable import Import

/// Imported Envoy settings keep their behavior.
@Suite("Envoy semantics") struct EnvoySemanticsTests {
    private static let files = ["/a.pem": "", "/a.key": "", "/ca.pem": ""]

    /// Imports one listener; each part is written in one line.
    private func imported(
        routes: String = "[{match: {prefix: /}, route: {cluster: a}}]",
        host: String = "domains: [\"*\"]",
        filters: String = "[]",
        manager: String = "stat_prefix: x",
        chain: String = "name: x",
        network: String = "",
        config: String = "name: x",
        cluster: String = "name: a",
        more: String = "node: {}"
    ) throws -> Imported {
        let endpoint = "{endpoint: {address: {socket_address: {address: 10.0.0.1, port_value: 80}}}}"
        return try Imported(
            """
            \(more)
            static_resources:
              secrets:
              - {name: own, tls_certificate: {certificate_chain: {filename: /a.pem}, private_key: {filename: /a.key}}}
              - {name: clients, validation_context: {trusted_ca: {filename: /ca.pem}}}
              listeners:
              - name: web
                address: {socket_address: {address: 127.0.0.1, port_value: 8080}}
                filter_chains:
                - \(chain)
                  filters:\(network.isEmpty ? "" : "\n      - \(network)")
                  - name: envoy.filters.network.http_connection_manager
                    typed_config:
                      \(manager)
                      http_filters: \(filters)
                      route_config: {\(config), virtual_hosts: [{\(host), routes: \(routes)}]}
              clusters:
              - \(cluster)
                load_assignment: {endpoints: [{lb_endpoints: [\(endpoint)]}]}
              - {name: auth, load_assignment: {endpoints: [{lb_endpoints: [\(endpoint)]}]}}
            """,
            "envoy.yaml",
            others: Self.files
        )
    }

    private func tokens(_ requirement: String, provider: String = "issuer: a") throws -> Imported {
        let providers = "{p: {\(provider), local_jwks: {filename: /a.pem}}}"
        let rules = "[{match: {prefix: /in}, \(requirement)}]"
        return try imported(filters: "[{name: jwt_authn, typed_config: {providers: \(providers), rules: \(rules)}}]")
    }

    @Test(
        "an unsupported JWT requirement denies only its own requests",
        arguments: [
            ("requires: {requires_all: {requirements: [{provider_name: p}]}}", "issuer: a"),
            ("requires: {allow_missing: {}}", "issuer: a"), ("requirement_name: gone", "issuer: a"),
            ("requires: {provider_name: p}", "subjects: {exact: b}"),
        ]
    )
    func otherRequirements(requirement: String, provider: String) throws {
        let imported = try tokens(requirement, provider: provider)
        #expect(
            imported.yaml.contains("- match: {path_starts_with: /in}\n        respond: {status: 403}"),
            "\(imported.yaml)"
        )
        #expect(imported.yaml.contains("pool: a"), "\(imported.yaml)")
        #expect(imported.outcome.diagnostics.first?.severity == .denied)
    }

    @Test("clients cannot spoof the JWT payload header")
    func payload() throws {
        let yaml = try tokens("requires: {provider_name: p}", provider: "forward_payload_header: x-token").yaml
        let routes = yaml.split(separator: "\n      - ").filter { $0.contains("pool: a") }
        #expect(routes.map { $0.contains(#/remove: \[?x-token/#) } == [true, true], "\(yaml)")
    }

    @Test(
        "expands an origin regex only if that allows no additional origins",
        arguments: [
            (
                #"https?://a\.example(:\d+)?"#,
                "https://a.example:* https://a.example http://a.example:* http://a.example"
            ),
            (#"^https://(a|b)\.example$"#, "https://a.example https://b.example"), (".*", "*"),
            (#".*\.a\.example"#, "https://*.a.example http://*.a.example"), (#"https://[a-z]+\.a\.example"#, ""),
            (#"https://.*a\.example"#, ""), (#"https://a\.example.*"#, ""), (#"https://(a\.example"#, ""),
        ]
    )
    func origins(expression: String, origins: String) {
        #expect(CORSOriginRegex.origins(of: expression).joined(separator: " ") == origins)
    }

    @Test("a CORS policy needs the CORS filter, and dropped origins are reported")
    func policy() throws {
        let host = "domains: ['*'], cors: {allow_origin_string_match: [{suffix: .a.example}, {contains: b}]}"
        #expect(try !imported(host: host).yaml.contains("cors"))
        let imported = try imported(host: host, filters: "[{name: envoy.filters.http.cors}]")
        #expect(imported.yaml.contains(#"origins: ["https://*.a.example", "http://*.a.example"]"#), "\(imported.yaml)")
        #expect(imported.remarks.map { $0.hasSuffix("notImported cors") } == [true])
    }

    @Test("imports DNS servers")
    func nameServers() throws {
        let servers = "dns_resolvers: [{socket_address: {address: 10.0.0.53, port_value: 53}}]"
        let yaml = try imported(cluster: "name: a\n    dns_refresh_rate: 2s\n    \(servers)").yaml
        #expect(yaml.contains(#"resolver: {servers: ["10.0.0.53:53"], interval: 2s}"#), "\(yaml)")
    }

    @Test(
        "skips UDP and unbound listeners",
        arguments: [("", "bind_to_port: false", "bind_to_port"), (", protocol: UDP", "name: a", "listener for UDP")]
    )
    func unbound(socket: String, field: String, named: String) throws {
        let address = "{socket_address: {address: 0.0.0.0, port_value: 81\(socket)}}"
        let imported = try Imported("listeners: [{address: \(address), \(field)}]", "envoy.yaml", from: .envoy)
        #expect(!imported.yaml.contains("0.0.0.0"), "\(imported.yaml)")
        #expect(imported.remarks == ["1 \(socket.isEmpty ? "notImported" : "broken") \(named)"])
    }

    @Test("keeps require_tls and the PROXY protocol")
    func demands() throws {
        let yaml = try imported(host: "domains: ['*'], require_tls: EXTERNAL_ONLY", chain: "use_proxy_proto: true").yaml
        #expect(yaml.contains("redirect: {scheme: https, status: 301}") && yaml.contains("accept_proxy"), "\(yaml)")
    }

    private static func service(_ path: String) -> String {
        let headers =
            "{allowed_upstream_headers: {patterns: [{exact: Authorization}, {exact: X-Team}, {prefix: remote-}]}}"
        let http = "{path_prefix: \(path), server_uri: {cluster: auth}, authorization_response: \(headers)}"
        return "[{name: envoy.filters.http.ext_authz, typed_config: {http_service: \(http)}}]"
    }

    @Test("imports a known ext_authz service, except on hosts that disable it")
    func services() throws {
        let filters = Self.service("/api/authz/ext-authz/")
        let guarded = try imported(filters: filters)
        guard case .forwardAuth(let service)? = guarded.configuration.listeners[0].routes[0].authentication else {
            return #expect(Bool(false), "\(guarded.yaml)")
        }
        #expect(
            service.path == "/api/authz/forward-auth" && guarded.configuration.pools[service.poolIndex].name == "auth"
        )
        let names = ["x-team", "remote-user", "remote-groups", "remote-name", "remote-email"]
        #expect(service.copiedResponseHeaders.map { $0.lowercased() } == names)
        #expect(guarded.remarks == [])
        let off = "typed_per_filter_config: {envoy.filters.http.ext_authz: {disabled: true}}"
        let open = try imported(host: "domains: [\"*\"], \(off)", filters: filters)
        #expect(open.configuration.listeners[0].routes[0].authentication?.identityHeaders == [], "\(open.yaml)")
    }

    @Test(
        "unsupported authentication denies all requests",
        arguments: [
            service("/check"), "[{name: ext_authz, typed_config: {grpc_service: {}}}]",
            "[{name: envoy.filters.http.basic_auth, typed_config: {users: {inline_string: \"${USERS}\"}}}]",
        ]
    )
    func closed(filters: String) throws {
        let imported = try imported(filters: filters)
        #expect(imported.yaml.contains("routes:\n      - respond: {status: 403}"), "\(imported.yaml)")
        #expect(imported.outcome.diagnostics.contains { $0.severity == .denied })
    }

    @Test("two authentication filters deny all requests")
    func guards() throws {
        let password = "{name: basic_auth, typed_config: {users: {filename: /users}}}"
        let imported = try imported(filters: "[\(password), \(Self.service("/api/authz/ext-authz").dropFirst())")
        #expect(imported.yaml.contains("respond: {status: 403}"), "\(imported.yaml)")
    }

    @Test("resolves certificates and CAs from named secrets")
    func secrets() throws {
        let common =
            "tls_certificate_sds_secret_configs: [{name: own}], validation_context_sds_secret_config: {name: clients}"
        let context = "{require_client_certificate: true, common_tls_context: {\(common)}}"
        let imported = try imported(chain: "transport_socket: {typed_config: \(context)}")
        let written = "tls: {certificates: [{certificate: /a.pem, key: /a.key}], client_certificates: {ca: /ca.pem}}"
        #expect(imported.yaml.contains(written), "\(imported.yaml)")
        let unknown =
            "{require_client_certificate: true, common_tls_context: {tls_certificate_sds_secret_configs: [{name: own}]}}"
        let closed = try self.imported(chain: "transport_socket: {typed_config: \(unknown)}")
        #expect(closed.yaml.contains(CertificateTests.rejection), "\(closed.yaml)")
    }

    @Test(
        "conditions",
        arguments: [
            ("headers: [{name: x-a, present_match: false}]", "headers: {x-a: {present: false}}"),
            ("headers: [{name: x-a, present_match: true}]", "headers: {x-a: {present: true}}"),
            ("headers: [{name: \":scheme\", exact_match: http}]", nil),
        ] as [(String, String?)]
    )
    func conditions(match: String, written: String?) throws {
        let routes =
            "[{match: {prefix: /, \(match)}, route: {cluster: a}}, {match: {prefix: /}, direct_response: {status: 410}}]"
        let imported = try imported(routes: routes)
        #expect(written.map { imported.yaml.contains("match: {\($0)}") } ?? imported.yaml.contains("pool: a"))
        #expect(imported.yaml.contains("410") == (written != nil), "\(imported.yaml)")
    }

    @Test("reports settings of individual weighted clusters")
    func shares() throws {
        let shares = "[{name: a, weight: 1}, {name: auth, weight: 1, request_headers_to_remove: [x-a]}]"
        let imported = try imported(routes: "[{match: {prefix: /}, route: {weighted_clusters: {clusters: \(shares)}}}]")
        #expect(imported.remarks.map { $0.hasSuffix("notImported request_headers_to_remove") } == [true])
    }

    @Test("a domain with a wildcard port becomes a host match")
    func domains() throws {
        let imported = try imported(host: #"domains: [a.example, "a.example:*"]"#)
        #expect(imported.yaml.contains("host: a.example"), "\(imported.yaml)")
    }

    @Test("ADD_IF_ABSENT keeps existing headers")
    func fields() throws {
        let added = "[{header: {key: x-a, value: b}, append_action: ADD_IF_ABSENT}]"
        let fields = "request_headers_to_add: \(added), response_headers_to_add: \(added)"
        let imported = try imported(routes: "[{match: {prefix: /}, route: {cluster: a}, \(fields)}]")
        #expect(imported.yaml.contains(#"request_headers: {set: {x-a: "${header:x-a|b}"}}"#), "\(imported.yaml)")
        #expect(imported.yaml.contains("{match: {headers: {x-a: {present: false}}}, headers: {add: {x-a: b}}}"))
    }

    @Test("Envoy's defaults and limits")
    func defaults() throws {
        let plain = try imported()
        let listener = try #require(plain.configuration.listeners.first)
        #expect(listener.allowedUpgradeProtocols.isEmpty && listener.limits.maxHeadBytes == 60 << 10, "\(plain.yaml)")
        let other = try imported(
            manager: "upgrade_configs: [{upgrade_type: websocket}]",
            cluster: "common_lb_config: {healthy_panic_threshold: {value: 30}}\n    name: a"
        )
        #expect(other.yaml.contains("upgrades: websocket") || other.yaml.contains("upgrades: [websocket]"))
        #expect(other.configuration.pools.first { $0.name == "a" }?.panicThresholdPercent == 70, "\(other.yaml)")
    }

    @Test(
        "the mirrored share is exact",
        arguments: [
            ("numerator: 25", "25"), ("numerator: 50, denominator: 1", "0.5"),
            ("numerator: 250, denominator: TEN_THOUSAND", "2.5"),
            ("numerator: 1, denominator: MILLION", "0.0001"), ("numerator: 0", nil), ("denominator: HUNDRED", nil),
        ] as [(String, String?)]
    )
    func mirroredShare(share: String, percent: String?) throws {
        let policy = "request_mirror_policies: [{cluster: auth, runtime_fraction: {default_value: {\(share)}}}]"
        let yaml = try imported(routes: "[{match: {prefix: /}, route: {cluster: a, \(policy)}}]").yaml
        let mirror = yaml.firstMatch(of: #/mirror: (.*)/#).map { String($0.output.1) }
        #expect(mirror == percent.map { "{pool: auth, percent: \($0)}" })
    }

    @Test("a zero timeout, a short fill interval and large weights keep their meaning")
    func extremeValues() throws {
        let clusters = "[{name: a, weight: 3000000000}, {name: auth, weight: 1000000000}]"
        let bucket = "token_bucket: {max_tokens: 5, fill_interval: 0.05s}"
        let yaml = try imported(
            routes: "[{match: {prefix: /}, route: {weighted_clusters: {clusters: \(clusters)}}}]",
            filters: "[{name: envoy.filters.http.local_ratelimit, typed_config: {\(bucket)}}]",
            manager: "stream_idle_timeout: 0s"
        ).yaml
        for expected in ["idle: 24h", "{requests: 20, per: 1s, burst: 5}", "{pool: a, weight: 3}"] {
            #expect(yaml.contains(expected), "\(yaml)")
        }
    }

    @Test("hash_balance_factor is imported for hash policies", arguments: ["RING_HASH", "MAGLEV", "RANDOM"])
    func balanceFactor(policy: String) throws {
        let common = "common_lb_config: {consistent_hashing_lb_config: {hash_balance_factor: 140}}"
        let result = try imported(cluster: "\(common)\n    lb_policy: \(policy)\n    name: a")
        let pool = try #require(result.configuration.pools.first { $0.name == "a" })
        #expect(pool.hashBalanceFactor == (policy == "RANDOM" ? nil : 140))
    }

    @Test("a network RBAC filter denies all requests")
    func guardedConnections() throws {
        let imported = try imported(network: "{name: envoy.filters.network.rbac}")
        #expect(imported.yaml.contains("routes:\n      - respond: {status: 403}\n"), "\(imported.yaml)")
        #expect(imported.remarks.map { $0.hasSuffix("denied envoy.filters.network.rbac") } == [true])
    }

    @Test("virtual host headers override route headers by default", arguments: [false, true])
    func orderOfFields(isInnerLast: Bool) throws {
        func field(_ value: String) -> String {
            "request_headers_to_add: [{header: {key: x-a, value: \(value)}, append_action: OVERWRITE_IF_EXISTS_OR_ADD}]"
        }
        let yaml = try imported(
            routes: "[{match: {prefix: /}, route: {cluster: a}, \(field("inner"))}]",
            host: "domains: ['*'], \(field("outer"))",
            config: "most_specific_header_mutations_wins: \(isInnerLast), internal_only_headers: [x-b]"
        ).yaml
        #expect(yaml.contains("set: {x-a: \(isInnerLast ? "inner" : "outer")}"), "\(yaml)")
        #expect(yaml.contains("remove: x-b"), "\(yaml)")
    }

    @Test("unneeded fields do not affect the output, and others are reported")
    func unneededFields() throws {
        let names = EnvoyFieldTable.unneededFields.subtracting(["server_header_transformation"]).sorted()
        let plain = try imported(manager: names.map { "\($0): 7" }.joined(separator: "\n          "))
        #expect(try plain.yaml == imported().yaml)
        #expect(plain.remarks == [])
        for name in ["merge_slashes", "strip_any_host_port", "forward_client_cert_details", "server_name"] {
            #expect(try imported(manager: "\(name): true").remarks.map { $0.hasSuffix(name) } == [true])
        }
    }

    @Test("reports per-filter configuration on a virtual host")
    func filtersOfHost() throws {
        let imported = try imported(host: "domains: ['*'], typed_per_filter_config: {local_ratelimit: {a: b}}")
        #expect(imported.remarks.map { $0.hasSuffix("unprotected local_ratelimit") } == [true])
    }

    @Test("an unanchored regex rewrites the middle of a path")
    func rewriteInside() throws {
        let rewrite = #"{pattern: {regex: "/v([0-9])/"}, substitution: '/\1/'}"#
        let imported = try imported(routes: "[{match: {prefix: /}, route: {cluster: a, regex_rewrite: \(rewrite)}}]")
        #expect(imported.yaml.contains(#""^(.*?)(?:/v([0-9])/)(.*)$": "${1}/${2}/${3}""#), "\(imported.yaml)")
        #expect(imported.remarks.map { $0.hasSuffix("changed regex_rewrite") } == [true])
    }

    @Test("a rewritten string prefix also matches mid-segment")
    func replacedPrefix() throws {
        let yaml = try imported(routes: "[{match: {prefix: /a}, route: {cluster: a, prefix_rewrite: /}}]").yaml
        #expect(yaml.contains("- match: {path_starts_with: /a}"), "\(yaml)")
    }

    @Test("a direct response is plain text")
    func directResponse() throws {
        let yaml = try imported(
            routes: "[{match: {prefix: /}, direct_response: {status: 200, body: {inline_string: a}}}]"
        ).yaml
        #expect(yaml.contains("respond: {status: 200, body: a, headers: {content-type: text/plain}}"), "\(yaml)")
    }
}

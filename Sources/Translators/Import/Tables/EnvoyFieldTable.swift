import ApusConfiguration

/// Specifies how each field of Envoy's configuration messages is imported.
enum EnvoyFieldTable {
    /// The import rule for a field of an Envoy message, or nil if the field is unknown.
    static func rule(for field: String, inMessageType messageType: String) -> DirectiveImportRule? {
        if (handledFieldsByMessage[messageType] ?? supportedFieldsByParentField[messageType])?.contains(field) ?? false
        {
            return .handled
        }
        let path = "\(messageType).\(field)"
        return unsupportedFieldRules[path] ?? unsupportedNestedFieldRules[path]
            ?? (unneededFields.contains(field) ? .unneeded(managedAutomaticallyAdvice) : nil)
    }

    /// The import rule for an HTTP filter, or nil if it is unknown and unlikely to control access.
    static func rule(forHTTPFilter filter: EnvoyValue, named name: String) -> DirectiveImportRule? {
        let rule: DirectiveImportRule? = httpFilterRules[name]
        let closes: Bool =
            rule == nil ? filter.isLikelyAccessFilter : !AccessControlNames.matches(name) && filter.containsAccessFilter
        return closes ? .denied(AccessControlNames.advice) : rule
    }

    private static let managedAutomaticallyAdvice = "Apus manages this automatically"
    private static let xdsAdvice =
        "xDS is not supported: define the resources here, or discover backends with srv, file or url"

    /// The supported fields of each Envoy protobuf message.
    private static let handledFieldsByMessage: [String: Set<String>] = [
        "bootstrap": [
            "static_resources", "listeners", "clusters", "dns_resolution_config", "typed_dns_resolver_config",
        ],
        "provider": [
            "issuer", "audiences", "remote_jwks", "local_jwks", "forward", "from_params", "from_cookies",
            "claim_to_headers", "clock_skew_seconds",
        ],
        "listener": [
            "name", "address", "filter_chains", "listener_filters", "default_filter_chain", "udp_listener_config",
        ],
        "filter_chain": [
            "filters", "filter_chain_match", "transport_socket", "tls_context", "name", "use_proxy_proto",
            "hidden_envoy_deprecated_tls_context",
        ],
        "http_connection_manager": [
            "route_config", "http_filters", "access_log", "common_http_protocol_options", "stream_idle_timeout",
            "request_headers_timeout", "upgrade_configs", "xff_num_trusted_hops", "max_request_headers_kb",
            "idle_timeout", "server_header_transformation", "use_remote_address", "generate_request_id",
        ],
        "virtual_host": [
            "name", "domains", "routes", "request_headers_to_add", "request_headers_to_remove",
            "response_headers_to_add",
            "response_headers_to_remove", "retry_policy", "require_tls", "cors", "typed_per_filter_config",
        ],
        "route_config": [
            "name", "virtual_hosts", "request_headers_to_add", "request_headers_to_remove", "response_headers_to_add",
            "response_headers_to_remove", "most_specific_header_mutations_wins",
        ],
        "route": [
            "name", "match", "route", "redirect", "direct_response", "request_headers_to_add",
            "request_headers_to_remove",
            "response_headers_to_add", "response_headers_to_remove", "typed_per_filter_config",
        ],
        "match": [
            "prefix", "path", "safe_regex", "regex", "path_separated_prefix", "headers", "query_parameters", "grpc",
            "case_sensitive",
        ],
        "action": [
            "cluster", "weighted_clusters", "timeout", "idle_timeout", "prefix_rewrite", "regex_rewrite",
            "host_rewrite_literal",
            "host_rewrite", "auto_host_rewrite", "retry_policy", "hash_policy", "request_mirror_policies",
            "upgrade_configs", "cors",
        ],
        "redirect": [
            "https_redirect", "scheme_redirect", "host_redirect", "port_redirect", "path_redirect", "prefix_rewrite",
            "response_code", "strip_query",
        ],
        "tcp_proxy": ["cluster", "weighted_clusters", "idle_timeout"],
        "cluster": [
            "name", "type", "connect_timeout", "lb_policy", "load_assignment", "hosts", "health_checks",
            "outlier_detection",
            "circuit_breakers", "transport_socket", "tls_context", "http2_protocol_options",
            "typed_extension_protocol_options",
            "common_lb_config", "common_http_protocol_options", "slow_start_config",
            "hidden_envoy_deprecated_tls_context", "dns_resolvers", "dns_resolution_config",
            "typed_dns_resolver_config",
            "dns_refresh_rate",
        ],
    ]

    /// Lists of which the importer consumes only the first entry.
    static let singleEntryFields: Set<String> = [
        "hash_policy", "request_mirror_policies", "from_cookies", "from_params",
    ]

    /// Fields whose behavior is built into Apus or does not apply.
    static let unneededFields: Set<String> = [
        "node", "stat_prefix", "stats_config", "stats_flush_interval", "alt_stat_name", "flags_path", "watchdog",
        "watchdogs", "default_regex_engine", "always_set_request_id_in_response", "drain_timeout",
        "delayed_close_timeout", "proxy_100_continue", "per_connection_buffer_limit_bytes", "traffic_direction",
        "reuse_port", "enable_reuse_port", "tcp_backlog_size", "validate_clusters", "include_vh_rate_limits",
        "decorator", "metadata", "priority", "dns_failure_refresh_rate", "wait_for_warm_on_init",
        "ignore_health_on_host_removal", "cleanup_interval",
    ]

    private static let tracingAdvice = "to export traces, set traces.to to the collector's URL"
    private static let maxDurationAdvice = "in Apus, responses have an idle timeout but no maximum duration"

    private static let http1Advice = "Apus applies its own HTTP/1 parsing and formatting rules"
    private static let hostPortAdvice = "Apus forwards the Host header with its port"
    private static let pathNormalizationAdvice =
        "Apus routes match normalized paths; backends get slashes and percent-encoding unchanged"
    private static let clientCertificateAdvice =
        "in Apus, X-Forwarded-Client-Cert has the hash and the names of a client's certificate"

    /// The import rule for a boolean Envoy field that matters only when it is true.
    private static func ruleWhenEnabled(warning: String) -> DirectiveImportRule {
        .ifFirstArgument(isOneOf: ["false"], then: .unneeded("off is the Apus default"), else: .changed(warning))
    }

    private static let hashTableRule = DirectiveImportRule.changed(
        "Apus uses its own hash, so a hash key may map to a different backend than in Envoy"
    )
    private static let attemptCountRule = ruleWhenEnabled(warning: "Apus sends no attempt count header")
    private static let runtimeOverrideRule = DirectiveImportRule.notImported(
        "Apus ignores Envoy runtime overrides; only static values apply"
    )
    private static let listenerFilterTimeoutRule = DirectiveImportRule.notImported("set timeouts.head for the listener")

    /// Fields that are not imported, or that behave differently.
    static let unsupportedFieldRules: [String: DirectiveImportRule] = [
        "bootstrap.layered_runtime": runtimeOverrideRule, "bootstrap.runtime": runtimeOverrideRule,
        "bootstrap.admin": .notImported("set admin.address, and point probes to /readyz and scrapers to /metrics"),
        "bootstrap.stats_sinks": .notImported("scrape /metrics on the admin API"),
        "listener.socket_options": .notImported("Apus sets its own socket options"),
        "http_connection_manager.codec_type": .ifFirstArgument(
            isOneOf: ["AUTO", "auto"],
            then: .unneeded("Apus detects the HTTP version"),
            else: .changed("clients may use HTTP/1.1 or HTTP/2; http2: false disables HTTP/2")
        ),
        "http_connection_manager.http2_protocol_options": .changed("Apus applies its own HTTP/2 limits"),
        "http_connection_manager.http3_protocol_options": .changed(DirectiveValueConverter.http3Advice),
        "http_connection_manager.internal_address_config": .notImported("list internal proxies in trusted_proxies"),
        "cluster.max_requests_per_connection": .notImported("backend connections are reused without a request limit"),
        "cluster.upstream_connection_options": .notImported("Apus sets its own socket options"),
        "cluster.respect_dns_ttl": .changed("resolver.interval determines how long DNS records are used"),
        "cluster.use_tcp_for_dns_lookups": ruleWhenEnabled(warning: "DNS queries use UDP first"),
        "cluster.ring_hash_lb_config": hashTableRule, "cluster.maglev_lb_config": hashTableRule,
        "cluster.least_request_lb_config": .notImported("set 'algorithm' and slow_start for the pool"),
        "bootstrap.overload_manager": .notImported("set node.max_connections"),
        "listener.bind_to_port": .ifFirstArgument(
            isOneOf: ["false"],
            then: .notImported("listener skipped: Apus cannot hand connections to another listener"),
            else: .unneeded("every Apus listener binds its port")
        ),
        "listener.listener_filters_timeout": listenerFilterTimeoutRule,
        "listener.continue_on_listener_filters_timeout": listenerFilterTimeoutRule,
        "http_connection_manager.preserve_external_request_id": ruleWhenEnabled(
            warning: "Apus accepts request IDs only from trusted_proxies"
        ),
        "http_connection_manager.skip_xff_append": ruleWhenEnabled(
            warning: "Apus always sends the client IP in X-Forwarded-For"
        ),
        "http_connection_manager.http_protocol_options": .changed(http1Advice),
        "cluster.http_protocol_options": .changed(http1Advice),
        "cluster.protocol_selection": .changed(
            "Apus uses the pool's protocol regardless of the client's"
        ),
        "cluster.dns_lookup_family": .changed("Apus uses both IPv4 and IPv6 addresses"),
        "virtual_host.include_request_attempt_count": attemptCountRule,
        "virtual_host.include_attempt_count_in_response": attemptCountRule,
        "tcp_proxy.max_connect_attempts": .notImported("set retries.attempts for the pool"),
        "provider.from_headers": .changed("Authorization is the only header that Apus checks for a JWT"),
        "provider.forward_payload_header": .notImported("Apus does not send this header: set jwt.claim_headers"),
        "bootstrap.dynamic_resources": .broken(xdsAdvice), "http_connection_manager.rds": .returns501(xdsAdvice),
        "http_connection_manager.scoped_routes": .returns501(xdsAdvice),
        "cluster.eds_cluster_config": .notImported(xdsAdvice),
        "bootstrap.tracing": .notImported(tracingAdvice),
        "http_connection_manager.tracing": .notImported(tracingAdvice),
        "http_connection_manager.local_reply_config": .notImported("set error_pages for the listener"),
        "virtual_host.rate_limits": .unprotected("rate limit services are not supported: set rate_limit"),
        "action.rate_limits": .unprotected("rate limit services are not supported: set rate_limit"),
        "action.max_stream_duration": .changed(maxDurationAdvice),
        "action.max_grpc_timeout": .changed(maxDurationAdvice),
        "http_connection_manager.request_timeout": .changed("timeouts.body applies to each read of the body"),
        "action.cluster_header": .returns501("select the pool with a map: set pool: \"${map:NAME}\""),
        "action.cluster_specifier_plugin": .returns501("plugins are not supported: add a route for each pool"),
        "action.host_rewrite_header": .notImported("set rewrite.host with a template"),
        "match.dynamic_metadata": .returns501("Apus has no dynamic metadata: match on request attributes instead"),
        "match.tls_context": .returns501("set tls.client_certificates"),
        "match.runtime_fraction": .changed("in Apus, the route applies to all matching requests"),
        "redirect.regex_rewrite": .notImported("set redirect.path for the route"),
        "match.connect_matcher": .returns501("Apus is not a forward proxy"),
        "route_config.internal_only_headers": .changed("Apus removes these headers for all clients"),
        "action.cluster_not_found_response_code": .changed("in Apus, a route to an unknown cluster returns 501"),
        "http_connection_manager.strip_any_host_port": ruleWhenEnabled(warning: hostPortAdvice),
        "http_connection_manager.strip_matching_host_port": ruleWhenEnabled(warning: hostPortAdvice),
        "http_connection_manager.normalize_path": ruleWhenEnabled(warning: pathNormalizationAdvice),
        "http_connection_manager.merge_slashes": ruleWhenEnabled(warning: pathNormalizationAdvice),
        "http_connection_manager.path_with_escaped_slashes_action": .changed(pathNormalizationAdvice),
        "http_connection_manager.add_user_agent": ruleWhenEnabled(
            warning: "Apus does not add a missing User-Agent header"
        ),
        "http_connection_manager.server_name": .notImported("add a Server header in response_headers.set"),
        "http_connection_manager.forward_client_cert_details": .changed(clientCertificateAdvice),
        "http_connection_manager.set_current_client_cert_details": .changed(clientCertificateAdvice),
        "cluster.cluster_type": .notImported("custom cluster types are not supported: list the backends in the pool"),
        "cluster.lb_subset_config": .notImported("subset load balancing is not supported: add a pool for each subset"),
        "cluster.load_balancing_policy": .notImported("set 'algorithm' for the pool"),
    ]

    /// The rules for HTTP filters, by the last component of the filter name.
    static let httpFilterRules: [String: DirectiveImportRule] = [
        "router": .handled, "buffer": .handled, "local_ratelimit": .handled, "health_check": .handled,
        "cors": .handled, "jwt_authn": .handled, "ext_authz": .handled, "basic_auth": .handled,
        "compressor": .handled,
        "gzip": .handled,
        "decompressor": .notImported("Apus forwards bodies unchanged"),
        "grpc_web": .notImported("Apus does not translate gRPC-Web: handle gRPC-Web in the backend"),
        "lua": .denied("scripting is not supported"),
        "wasm": .denied("scripting is not supported"), "golang": .denied("scripting is not supported"),
        "ratelimit": .unprotected("rate limit services are not supported: set rate_limit"),
        "fault": .notImported("fault injection is not supported"),
        "cache": .notImported("the cache stays off: set 'cache: true' on the listener or its routes"),
        "tap": .notImported("to copy requests, set 'mirror' for the routes"),
        "grpc_stats": .unneeded("Apus metrics already include gRPC calls"),
        "grpc_http1_bridge": .notImported("clients must use gRPC over HTTP/2"),
        "original_src": .notImported("to pass on the client IP, set send_proxy for the pool"),
        "gcp_authn": .notImported("Apus does not fetch tokens for backends"),
        "rbac": .denied("RBAC is not imported: add its rules as routes with match.client and respond"),
        "oauth2": .denied("set forward_auth with a service such as oauth2-proxy"),
        "csrf": .denied("Apus has no CSRF filter: check the Origin header in the backend"),
    ]
}

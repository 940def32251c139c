// Import rules for the fields of nested Envoy messages.

extension EnvoyFieldTable {
    /// Returns the `supportedFieldsByParentField` key for the Envoy message nested in a field, or nil if that table has no entry for it.
    static func nestedMessageKey(forField field: String, inMessageType messageType: String) -> String? {
        ["\(messageType).\(field)", field].first { supportedFieldsByParentField[$0] != nil }
    }

    /// The supported fields of each nested Envoy message, keyed by the name of the field or filter that contains it.
    static let supportedFieldsByParentField: [String: Set<String>] = [
        "retry_policy": ["retry_on", "num_retries", "per_try_timeout", "retriable_status_codes"],
        "hash_policy": ["header", "cookie", "query_parameter", "connection_properties"],
        "hash_policy.cookie": ["name"],
        "hash_policy.header": ["header_name"],
        "request_mirror_policies": ["cluster", "runtime_fraction"],
        "common_http_protocol_options": ["idle_timeout"],
        "http_connection_manager.common_http_protocol_options": [
            "idle_timeout", "max_connection_duration", "max_requests_per_connection",
        ],
        "access_log": ["name", "typed_config", "config"],

        "typed_extension_protocol_options": [httpProtocolOptionsTypeName],
        httpProtocolOptionsTypeName: ["explicit_http_config", "common_http_protocol_options"],
        "explicit_http_config": ["http_protocol_options", "http2_protocol_options"],
        "http_protocol_options": [], "http2_protocol_options": [],
        "load_assignment": ["cluster_name", "endpoints"],
        "endpoints": ["lb_endpoints", "locality", "priority"],
        "lb_endpoints": ["endpoint", "load_balancing_weight"],
        "endpoint": ["address"],
        "health_checks": [
            "http_health_check", "grpc_health_check", "tcp_health_check", "interval", "timeout", "healthy_threshold",
            "unhealthy_threshold",
        ],
        "http_health_check": ["method", "path", "host", "expected_statuses"],
        "grpc_health_check": ["service_name"],
        "outlier_detection": [
            "consecutive_5xx", "consecutive_gateway_failure", "base_ejection_time", "max_ejection_time",
            "max_ejection_percent",
        ],
        "circuit_breakers": ["thresholds"],
        "thresholds": ["max_requests", "max_pending_requests"],
        "common_lb_config": ["healthy_panic_threshold", "consistent_hashing_lb_config"],
        "consistent_hashing_lb_config": ["hash_balance_factor"],
        "slow_start_config": ["slow_start_window"],

        "transport_socket": ["name", "typed_config"],
        "transport_socket.typed_config": tlsContextFields, "tls_context": tlsContextFields,
        "common_tls_context": [
            "tls_certificates", "tls_certificate_sds_secret_configs", "tls_params", "alpn_protocols",
            "validation_context", "validation_context_sds_secret_config", "combined_validation_context",
        ],
        "tls_certificates": ["certificate_chain", "private_key"],
        "tls_params": ["tls_minimum_protocol_version"],

        "router": [],
        "buffer": ["max_request_bytes"],
        "local_ratelimit": ["token_bucket", "filter_enabled", "filter_enforced"],
        "health_check": ["headers", "pass_through_mode"],
        "compressor": ["compressor_library"],
        "gzip": [],
        "basic_auth": ["users"],
        "jwt_authn": ["providers", "rules", "requirement_map", "filter_state_rules"],
    ]

    private static let httpProtocolOptionsTypeName = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
    private static let backendProtocolRule = DirectiveImportRule.notImported(
        "backends get HTTP/1.1: set 'protocol' for the pool"
    )
    private static let tlsContextFields: Set<String> = ["common_tls_context", "sni", "require_client_certificate"]
    private static let cipherRule = DirectiveImportRule.changed("Apus uses its default ciphers and curves")

    /// Specific advice for unsupported fields of nested messages.
    static let unsupportedNestedFieldRules: [String: DirectiveImportRule] = [
        "retry_policy.retry_back_off": .changed("Apus retries without backoff"),
        "retry_policy.retry_host_predicate": .changed("retries go to another backend, if there is one"),
        "hash_policy.cookie.ttl": .notImported("no cookie is generated: set 'sticky' for the pool"),
        "\(httpProtocolOptionsTypeName).auto_config": backendProtocolRule,
        "\(httpProtocolOptionsTypeName).use_downstream_protocol_config": backendProtocolRule,
        "thresholds.priority": .ifFirstArgument(
            isOneOf: ["HIGH"],
            then: .changed("the first thresholds apply to all requests, whatever their priority"),
            else: .handled
        ),
        "access_log.filter": .changed("Apus logs all requests"),
        "lb_endpoints.health_status": .changed("Apus ignores this status: remove the backend or drain it"),
        "endpoint.health_check_config": .notImported("Apus checks the backend's traffic port: set health_check.port"),
        "outlier_detection.interval": .changed("Apus ejects a backend as soon as it reaches the failure limit"),
        "thresholds.max_connections": .notImported("set max_connections for the pool"),
        "tls_params.cipher_suites": cipherRule, "tls_params.ecdh_curves": cipherRule,
        "tls_params.tls_maximum_protocol_version": .changed("Apus also enables TLS 1.3"),
    ]
}

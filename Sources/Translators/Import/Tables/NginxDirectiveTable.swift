import ApusConfiguration
import ConfigurationReader

/// Specifies how each nginx directive is imported.
enum NginxDirectiveTable {
    /// The import rule for an nginx directive, or nil if it is unknown and unlikely to control access.
    static func rule(for name: String) -> DirectiveImportRule? {
        if let rule = rulesByDirective[name] ?? moduleRule(for: name) { return rule }
        // Fall back to a prefix rule, which covers all directives of an nginx module.
        return rulesByDirectivePrefix.first { name.hasPrefix($0.0) }?.1 ?? proxyTwin(of: name).flatMap(rule)
            ?? AccessControlNames.rule(for: name)
    }

    /// The `proxy_` directive that is imported like a `fastcgi_` directive; nil for other directives.
    static func proxyTwin(of name: String) -> String? {
        name.hasPrefix("fastcgi_") ? "proxy" + name.dropFirst("fastcgi".count) : nil
    }

    /// The import rule for a directive in a `stream` block, where the importer reads only the listed directives.
    static func streamRule(for name: String) -> DirectiveImportRule? {
        if streamDirectives.contains(name) || name.hasPrefix("proxy_ssl") { return rule(for: name) }
        if name == "ssl_verify_client" { return .denied("add a TCP listener with tls.client_certificates") }
        switch rule(for: name) {
        case .handled, .mappedKey:
            return .notImported("is not imported from a stream block: configure the listener or pool manually")
        case let other: return other
        }
    }

    private static let streamDirectives: Set<String> = [
        "server", "upstream", "map", "geo", "listen", "allow", "deny", "set_real_ip_from", "limit_conn",
        "limit_conn_zone",
        "limit_conn_dry_run", "proxy_pass", "proxy_bind", "proxy_protocol", "proxy_timeout", "proxy_connect_timeout",
        "proxy_next_upstream", "proxy_responses", "health_check", "ssl_certificate", "ssl_certificate_key",
        "ssl_preread", "resolver",
    ]

    /// The import rule for each nginx directive that is matched by its full name rather than by prefix.
    static let rulesByDirective: [String: DirectiveImportRule] =
        Dictionary(uniqueKeysWithValues: handledDirectives.map { ($0, .handled) })
        .merging(directlyMappedDirectiveRules) { $1 }
        .merging(unneededDirectiveRules) { $1 }
        .merging(unsupportedDirectiveRules) { $1 }

    /// The directives that correspond to one Apus setting, in any block.
    static let mappedNames: Set<String> = Set(
        [rulesByDirective, upstreamRules].joined().compactMap { name, rule in
            if case .mappedKey = rule { name } else { nil }
        }
    )

    /// Directives that have dedicated import code.
    private static let handledDirectives = [
        "http", "server", "location", "upstream", "events", "stream", "if", "map", "geo", "set", "split_clients",
        "include", "proxy_buffering",
        "return", "rewrite", "break", "listen", "server_name", "root", "alias", "index", "try_files", "default_type",
        "types", "internal", "gzip_static", "zstd_static", "etag", "satisfy", "allow", "deny", "limit_except", "match",
        // Directives that produce a location's response.
        "proxy_pass", "grpc_pass", "fastcgi_pass", "fastcgi_param", "uwsgi_pass", "scgi_pass", "memcached_pass",
        "autoindex",
        "dav_methods",
        "empty_gif", "random_index", "image_filter", "perl", "stub_status", "api", "status",
        "content_by_lua_block", "content_by_lua_file", "js_content",
        // Directives that control requests to backends.
        "proxy_set_header", "grpc_set_header", "proxy_pass_request_headers", "proxy_next_upstream",
        "grpc_next_upstream",
        "proxy_bind", "grpc_bind", "mirror", "proxy_protocol", "proxy_timeout", "proxy_responses", "health_check",
        "proxy_ssl",
        "proxy_ssl_verify", "proxy_ssl_trusted_certificate", "proxy_ssl_certificate", "proxy_ssl_certificate_key",
        "proxy_ssl_name", "proxy_ssl_protocols", "grpc_ssl_verify", "grpc_ssl_trusted_certificate",
        "grpc_ssl_certificate", "grpc_ssl_certificate_key", "grpc_ssl_name",
        // Directives for response headers and error pages.
        "add_header", "proxy_hide_header", "grpc_hide_header", "proxy_pass_header", "expires", "charset", "error_page",
        "proxy_intercept_errors", "grpc_intercept_errors", "gzip", "gzip_types", "gzip_min_length", "gzip_comp_level",
        "proxy_redirect", "proxy_cookie_path", "proxy_cookie_domain",
        // The response cache.
        "proxy_cache", "proxy_cache_valid", "proxy_cache_key", "proxy_cache_bypass", "proxy_no_cache",
        "proxy_cache_use_stale", "proxy_cache_background_update", "proxy_cache_methods",
        // Client authentication and access control.
        "auth_basic", "auth_basic_user_file", "auth_request", "auth_request_set", "auth_jwt", "auth_jwt_key_file",
        "auth_jwt_key_request", "auth_jwt_leeway", "valid_referers", "limit_req",
        "limit_req_zone",
        "limit_req_status", "limit_req_dry_run", "limit_conn", "limit_conn_zone", "limit_conn_status",
        "limit_conn_dry_run",
        "set_real_ip_from", "real_ip_header", "real_ip_recursive",
        // TLS directives.
        "ssl", "ssl_certificate", "ssl_certificate_key", "ssl_protocols", "ssl_client_certificate",
        "ssl_trusted_certificate", "ssl_verify_client", "ssl_crl", "ssl_reject_handshake", "ssl_preread",
        "ssl_verify_depth", "proxy_ssl_verify_depth", "grpc_ssl_verify_depth",
        // Process-wide logging and DNS settings.
        "access_log", "log_format", "resolver",
    ]

    /// Directives that map directly to an Apus key.
    private static let directlyMappedDirectiveRules: [String: DirectiveImportRule] = [
        "client_max_body_size": .mappedKey(.route, "limits.body_size", .byteSize),
        "client_body_timeout": .mappedKey(.route, "timeouts.body", .nginxDuration),
        "client_header_timeout": .mappedKey(.listener, "timeouts.head", .nginxDuration),
        "large_client_header_buffers": .mappedKey(.listener, "limits.header_size", headerSizeConverter),
        "keepalive_timeout": .mappedKey(
            .listener,
            "timeouts.idle",
            DirectiveValueConverter { DirectiveValueConverter.nginxDuration.convert(Array($0.prefix(1))) }
        ),
        "keepalive_time": .mappedKey(.listener, "limits.connection_age", .nginxDuration),
        "keepalive_requests": .mappedKey(.listener, "limits.requests_per_connection", .integer),
        "preread_timeout": .mappedKey(.listener, "timeouts.head", .nginxDuration),
        "proxy_connect_timeout": .mappedKey(.pool, "timeouts.connect", .nginxDuration),
        "grpc_connect_timeout": .mappedKey(.pool, "timeouts.connect", .nginxDuration),
        "proxy_read_timeout": .mappedKey(.route, "timeouts.response", .nginxDuration),
        "grpc_read_timeout": .mappedKey(.route, "timeouts.response", .nginxDuration),
        "proxy_request_buffering": .mappedKey(
            .pool,
            "request_buffering",
            DirectiveValueConverter { $0 == ["off"] ? "false" : "true" }
        ),
        "proxy_ignore_client_abort": .mappedKey(
            .pool,
            "abort_on_close",
            DirectiveValueConverter { $0 == ["off"] ? "true" : "false" }
        ),
        "proxy_next_upstream_tries": .mappedKey(.route, "retries.attempts", retryAttemptsConverter),
        "grpc_next_upstream_tries": .mappedKey(.route, "retries.attempts", retryAttemptsConverter),
        "resolver_timeout": .mappedKey(.topLevel, "resolver.timeout", .nginxDuration),
        "worker_shutdown_timeout": .mappedKey(.topLevel, "drain.deadline", .nginxDuration),
        "error_log": .mappedKey(
            .topLevel,
            "log.level",
            DirectiveValueConverter { words in
                let levels = [
                    "debug": "debug", "info": "info", "notice": "notice", "warn": "warning", "error": "error",
                ]
                return words.last.flatMap {
                    levels[$0] ?? (["crit", "alert", "emerg"].contains($0) ? "critical" : nil)
                }
                .map { .text($0) } ?? "error"
            }
        ),
    ]

    private static let retryAttemptsConverter = DirectiveValueConverter {
        $0.first.flatMap(Int.init).flatMap {
            $0 > 0 ? .text("\(min($0, DirectiveValueConverter.maxAttemptsPerRequest))") : nil
        }
    }

    /// Converts `large_client_header_buffers` to a total header size limit.
    ///
    /// nginx and Apus both default to 32 KiB.
    private static let headerSizeConverter = DirectiveValueConverter { words in
        guard words.count == 2, let count = Int(words[0]), count >= 0, count < 1_024,
            let size = UnitConverter.parseSize(words[1])
        else {
            return nil
        }
        return .text(UnitConverter.formatted(bytes: count * min(size, 1 << 40)))
    }

    /// The import rules for the directives in an nginx `upstream` block.
    static let upstreamRules: [String: DirectiveImportRule] = [
        "server": .handled, "zone": .unneeded(sharedStateReason),
        "state": .notImported("the state file is not imported: list the backends under the pool"),
        "keepalive": .mappedKey(.pool, "keepalive", .integer),
        "keepalive_timeout": .mappedKey(.pool, "timeouts.keepalive", .nginxDuration),
        "keepalive_requests": .unneeded(idleConnectionReason),
        "keepalive_time": .unneeded(idleConnectionReason),
        "least_conn": .mappedKey(.pool, "algorithm", .constant("least_connections")),
        "least_time": .mappedKey(.pool, "algorithm", .constant("least_time")),
        "fair": .mappedKey(.pool, "algorithm", .constant("least_connections")),
        "ip_hash": .mappedKey(.pool, "algorithm", .constant("ip_hash")),
        "random": .mappedKey(
            .pool,
            "algorithm",
            DirectiveValueConverter { words in
                words.contains { $0.hasPrefix("least_time") }
                    ? "least_time" : words.contains("two") ? "least_connections" : "random"
            }
        ),
        "hash": .handled, "sticky": .handled, "include": .handled,
        "queue": .mappedKey(.pool, "queue.limit", .integer),
        "ntlm": .handled,
        "resolver": .handled, "resolver_timeout": .handled,
        "max_fails": .notImported("move max_fails to each server line and import again"),
        "check": .notImported("add a health_check for the pool"),
    ]
}

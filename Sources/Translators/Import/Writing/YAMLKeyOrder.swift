import ConfigurationReader

/// The order of YAML keys in the generated configuration.
enum YAMLKeyOrder {
    private static let orderedKeys = [
        // Keys of a listener.
        "socket", "address", "protocol", "tls", "accept_from", "accept_proxy", "trusted_proxies", "trusted_hops",
        "trusted_headers", "client_ip_header", "http3", "sessions",
        "max_connections",
        "limits", "upgrades", "request_id",
        // Keys of a pool.
        "algorithm", "hash_key", "hash_balance_factor",
        "sticky", "send_proxy", "source_addresses", "backends", "health_check", "strict_health", "single_active",
        "slow_start", "passive_health",
        "panic_threshold",
        // Keys of a route.
        "match", "basic_auth", "forward_auth", "jwt", "cors", "rate_limit", "client_limit", "rewrite", "rewrite_back",
        "request_headers", "response_headers", "response_rules",
        "error_pages", "intercept_errors", "compression", "cache", "mirror", "retries", "timeouts", "access_log",
        "queue", "keepalive", "request_buffering", "response_buffering", "abort_on_close", "on_down", "drain_deadline",
        "protected_files", "files", "fastcgi", "pool", "pools", "split_key", "redirect", "respond", "routes",
        // Keys under `timeouts`.
        "head", "connect", "body", "response", "idle", "tunnel",
    ]
    private static let positionsByKey = Dictionary(uniqueKeysWithValues: orderedKeys.enumerated().map { ($1, $0) })

    /// Sorts settings into the standard YAML key order, or leaves them unchanged if any key is not in `orderedKeys`.
    static func sorted(_ settings: Settings) -> Settings {
        guard settings.entries.count > 1, settings.entries.allSatisfy({ positionsByKey[$0.key] != nil }) else {
            return settings
        }
        return Settings(
            entries: settings.entries.sorted { positionsByKey[$0.key, default: 0] < positionsByKey[$1.key, default: 0] }
        )
    }
}

import ApusConfiguration

/// The keys of a pool and its sections, in the order in which error messages list them.
package enum PoolKeys {
    package typealias Key = ConfigurationKey

    /// Every key, named by its path, such as `pools.tls.ca`.
    package static let all: [Key] = pools.flattened

    static let pools: Key = Key("pools", .named(.section(pool)), .backendLabels)
    static let pool: [Key] = [
        Key("algorithm", .cases(Pool.Algorithm.self), .tenants),
        Key("hash_key", .list(.either(hashVariable, .section(hashKey))), .tenants, only: .http),
        Key("backends", .list(.either(address, .section(backendOrList))), .backendLabels),
        Key("health_check", .section(healthCheck), .tenants),
        Key("passive_health", .either(.off, .section(passiveHealth)), .tenants),
        Key("keepalive", .integer(0...10_000), .tenants, only: .http), Key("timeouts", .section(timeouts), .tenants),
        Key("queue", .section(queue), .tenants, only: .http, .tcp), Key("critical", .boolean, .rollouts),
        Key("slow_start", .section(slowStart), .tenants),
        Key("panic_threshold", .either(.off, .percentage(.whole)), .tenants), Key("sticky", .section(sticky), .tenants),
        Key("send_proxy", .cases(Pool.SendProxy.self), .tenants), Key("tls", .section(tls), .tenants),
        Key("protocol", .keyword(["http1", "h2", "auto"]), .tenants),
        Key("concurrent_streams", .integer(1...10_000), .tenants, only: .http),
        Key("retries", .either(.off, .section(retries)), .tenants, only: .http, .tcp),
        Key("max_connections", .integer(1...1_000_000), .tenants),
        Key("on_down", .cases(Pool.OnDown.self), .tenants), Key("drain_deadline", .upToOneDay, .tenants),
        Key("drain_tunnels", .boolean, .tenants, only: .http),
        Key("abort_on_close", .boolean, .tenants, only: .http),
        Key("request_buffering", .boolean, .tenants, only: .http),
        Key("response_buffering", .boolean, .tenants, only: .http),
        Key("hash_balance_factor", .percentage(PercentageSyntax(range: 100...100_000)), .tenants),
        Key("zone_routing", .cases(Pool.ZoneRouting.self), .tenants),
        Key("source_addresses", .list(.string("an IP address such as 10.0.1.5")), .rollouts),
        Key("strict_health", .boolean, .tenants),
        Key("single_active", .either(.boolean, .section(singleActive)), .rollouts),
        Key("fastcgi", .section(fastCGI), .rollouts, only: .http),
    ]
    static let singleActive: [Key] = [
        Key("failback", .boolean, .rollouts), Key("quorum", .either(.off, .integer(1...1_024)), .rollouts),
    ]
    static let headerOrCookie: [Key] = [Key("header", .text, .tenants), Key("cookie", .text, .tenants)]
    static let hashKey: [Key] =
        headerOrCookie + [
            Key("json_pointer", .string("a JSON pointer such as /user/plan"), .tenants),
            Key("where", .named(.text), .tenants), Key("limit", .size(1...1 << 20), .tenants),
        ]
    static let backend: [Key] = [
        Key("address", address, .tenants), Key("name", .text, .backendLabels),
        Key("weight", .integer(0...Pool.Backend.maxWeight), .backendLabels),
        Key("max_connections", .integer(1...1_000_000), .backendLabels), Key("zone", .text, .backendLabels),
        Key("backup", .either(.boolean, .integer(1...Pool.Backend.maxBackupLevel)), .backendLabels),
        Key("addresses", .cases(Pool.AddressSelection.self), .tenants),
        Key("check_port", .integer(1...65_535), .rollouts),
        Key("check_address", .string("an IP address with a port, such as 10.0.1.10:8008"), .rollouts),
    ]
    static let backendOrList: [Key] = backend + [Key("srv", .text, .rollouts), Key("file", .file, .rollouts)] + urlList
    static let urlList: [Key] = [
        Key("url", .string("a URL such as https://a.example/web"), .rollouts),
        Key("interval", .duration(.milliseconds(100) ... .seconds(86_400)), .rollouts),
        Key("timeout", .timeout, .rollouts), Key("max_size", .size(1 << 10...4 << 20), .rollouts),
        Key("headers", .named(.list(.text)), .rollouts), Key("tls", .section(tls), .rollouts),
    ]
    static let healthCheck: [Key] = [
        Key(
            "type",
            .keyword(["http", "tcp", "udp", "grpc", "mysql", "postgresql", "redis", "smtp", "ldap", "fastcgi"]),
            .tenants
        ),
        Key("method", .text, .tenants), Key("path", .string("a path such as /health"), .tenants),
        Key("host", .text, .tenants), Key("headers", .named(.list(.text)), .tenants),
        Key("expected_statuses", .list(.statuses(100...599)), .tenants),
        Key("drain_statuses", .list(.statuses(100...599)), .tenants),
        Key("service", .text, .tenants), Key("send", .either(.text, .section(payload)), .tenants),
        Key("expect", .either(.text, .section(expectedBody)), .tenants), Key("port", .integer(1...65_535), .tenants),
        Key("interval", .timeout, .tenants), Key("timeout", .timeout, .tenants),
        Key("healthy_threshold", .integer(1...100), .tenants), Key("unhealthy_threshold", .integer(1...100), .tenants),
        Key("steps", .list(.section(step)), .tenants), Key("user", .text, .tenants),
        Key("tls", .either(.off, .section(tls)), .tenants),
    ]
    static let step: [Key] = [
        Key("send", .either(.text, .section(payload)), .tenants),
        Key("expect", .either(.text, .section(expectedBody)), .tenants),
    ]
    static let payload: [Key] = [Key("hex", .text, .tenants)]
    static let expectedBody: [Key] = payload + [Key("regex", .text, .tenants)]
    static let passiveHealth: [Key] = [
        Key("consecutive_failures", .integer(1...10_000), .tenants),
        Key("statuses", .either(.off, .list(.statuses(500...599))), .tenants, only: .http),
        Key("window", .upToOneDay, .tenants), Key("base_ejection", .timeout, .tenants),
        Key("max_ejection", .timeout, .tenants), Key("max_ejected_percent", .percentage(.whole), .tenants),
    ]
    static let timeouts: [Key] = [
        Key("connect", .timeout, .tenants, only: .http, .tcp), Key("response", .timeout, .tenants, only: .http),
        Key("idle", .timeout, .tenants, only: .http),
        Key("keepalive", .timeout, .tenants, only: .http), Key("tunnel", .timeout, .tenants, only: .http),
    ]
    static let queue: [Key] = [
        Key("limit", .integer(0...1_000_000), .tenants), Key("timeout", .timeout, .tenants),
        Key("order", .cases(Pool.Queue.Order.self), .tenants),
    ]
    static let slowStart: [Key] = [Key("window", .duration(.seconds(1) ... .seconds(3_600)), .tenants)]
    static let sticky: [Key] = [
        Key("cookie", .section(cookie), .tenants, only: .http),
        Key("app_cookie", .section(appCookie), .tenants, only: .http),
        Key("app_header", .section(appHeader), .rollouts, only: .http),
        Key("table", .section(stickyTable), .tenants), Key("on_full", .cases(StickySettings.OnFull.self), .tenants),
        Key("key_file", .file, .rollouts), Key("drain_deadline", .upToOneDay, .tenants),
    ]
    static let stickyTable: [Key] = [
        Key("key", .list(.either(hashVariable, .section(headerOrCookie))), .tenants),
        Key("ttl", .duration(.seconds(5) ... .seconds(86_400)), .tenants),
        Key("limit", .integer(1...1_000_000), .tenants),
    ]
    static let cookie: [Key] = [
        Key("name", .text, .tenants), Key("ttl", .duration(.seconds(1) ... .seconds(365 * 86_400)), .tenants),
        Key("secure", .cases(StickySettings.Secure.self), .tenants),
        Key("same_site", .cases(StickySettings.SameSite.self), .tenants),
        Key("path", .string("a path such as / or /shop"), .tenants), Key("domain", .text, .tenants),
    ]
    static let appCookie: [Key] = [Key("name", .text, .tenants)]
    static let appHeader: [Key] = [Key("name", .text, .rollouts)]
    static let tls: [Key] = [
        Key("verify", .boolean, .tenants), Key("ca", .file, .rollouts),
        Key("verify_depth", .integer(.validVerifyDepths), .tenants), Key("server_name", .text, .tenants),
        Key("certificate", .file, .rollouts), Key("key", .file, .rollouts),
        Key("minimum_version", .cases(MinimumTLSVersion.self), .tenants),
        Key("ciphers", .list(.keyword(TLSCiphers.allSupported)), .tenants),
    ]
    static let retries: [Key] = [
        Key("on", .list(.either(.keyword(["connect_failure", "reset"]), .statuses(400...599))), .tenants),
        Key("attempts", .integer(1...5), .tenants), Key("per_try_timeout", .timeout, .tenants, only: .http),
        Key("hedge", .boolean, .tenants, only: .http), Key("non_idempotent", .boolean, .tenants, only: .http),
        Key("wait", .duration(.zero ... .seconds(60)), .tenants),
        Key("budget", .either(.off, budget), .tenants, only: .http),
        Key("limit", .integer(1...1_000_000), .tenants, only: .http),
    ]

    private static let address: Key.ValueType = .string("an address such as 10.0.1.10:8000")
    static let hashVariable: Key.ValueType = .either(.keyword(["client_ip", "path"]), .string("a template"))
    private static let budget: Key.ValueType = .percentage(PercentageSyntax(range: 0...100, isRatioElsewhere: true))
}

import ApusConfiguration

/// The keys of a listener and its sections, in the order in which error messages list them.
enum ListenerKeys {
    typealias Key = ConfigurationKey

    static let listener: [Key] = own + (RouteKeys.responses + RouteKeys.access).map { $0.limited(to: .rollouts) }
    private static let own: [Key] = [
        Key("socket", .text, .rollouts), Key("address", .string("an address such as 0.0.0.0:8080"), .rollouts),
        Key("protocol", .cases(ListenerProtocol.self), .rollouts),
        Key("routes", .list(.section(RouteKeys.route)), .tenants), Key("pool", .text, .rollouts),
        Key("limits", .section(limits), .rollouts, only: .http), Key("timeouts", .section(timeouts), .rollouts),
        Key("tls", .either(.keyword(["auto"]), .section(tls)), .rollouts, only: .http, .tcp),
        Key("http2", .boolean, .rollouts, only: .http), Key("http3", .boolean, .rollouts, only: .http),
        Key("upgrades", .either(.off, .list(.text)), .rollouts, only: .http),
        Key("sessions", .section(sessions), .rollouts, only: .udp),
        Key("traces", .either(.boolean, .either(.rate, .section(sampling))), .rollouts, only: .http),
        Key("accept_from", .networks, .rollouts), Key("ban", .list(.section(ban)), .rollouts),
        Key("rebalance", .boolean, .rollouts, only: .http), Key("purge_from", .networks, .rollouts, only: .http),
        Key("accept_proxy", .networks, .rollouts, only: .http, .tcp),
        Key("trusted_proxies", .networks, .rollouts, only: .http),
        Key("trusted_hops", .integer(1...64), .rollouts, only: .http),
        Key("trusted_headers", .list(.string("a header name such as x-forwarded-host")), .rollouts, only: .http),
        Key("client_ip_header", .section(clientIPHeader), .rollouts, only: .http),
        Key("via", .text, .rollouts, only: .http),
        Key("max_connections", .integer(.validConcurrencyLimits), .rollouts, only: .http, .tcp),
        Key("max_requests", .integer(.validConcurrencyLimits), .rollouts, only: .http),
        Key("rate_limit", .list(.section(RouteKeys.rateLimit)), .rollouts),
        Key("client_limit", .section(RouteKeys.clientLimit), .rollouts),
    ]
    static let limits: [Key] = [
        Key("header_size", .size(Listener.Limits.headBytesRange), .rollouts),
        Key("header_count", .integer(1...1_000), .rollouts), Key("body_size", RouteKeys.bodySize, .rollouts),
        Key("concurrent_streams", .integer(1...10_000), .rollouts), Key("min_rate", .size(0...1 << 30), .rollouts),
        Key("connection_age", .timeout, .rollouts),
        Key("requests_per_connection", .integer(1...Listener.Limits.maxRequestsPerConnection), .rollouts),
    ]
    static let timeouts: [Key] = [
        Key("head", .timeout, .rollouts, only: .http, .tcp), Key("body", .timeout, .rollouts, only: .http),
        Key("idle", .either(.off, .timeout), .rollouts),
    ]
    static let sessions: [Key] = [
        Key("limit", .integer(1...1_000_000), .rollouts), Key("responses", .integer(0...100), .rollouts),
    ]
    static let sampling: [Key] = [
        Key("share", .rate, .rollouts), Key("header", .text, .rollouts),
        Key("parent", .keyword(["follow", "ignore"]), .rollouts),
    ]
    static let clientIPHeader: [Key] = [Key("name", .text, .rollouts), Key("from", .networks, .rollouts)]
    static let ban: [Key] =
        RouteKeys.ban + [Key("lists", .list(.either(.string("a file or URL"), .section(blocklist))), .rollouts)]
    static let blocklist: [Key] = [
        Key("url", .url, .rollouts), Key("interval", .duration(.seconds(1) ... .seconds(86_400)), .rollouts),
        Key("headers", .named(.list(.text)), .rollouts),
    ]
    static let tls: [Key] = [
        Key("certificates", .list(.either(.file, .section(certificate))), .rollouts),
        Key("auto", .either(.boolean, .list(.list(.text))), .rollouts), Key("strict_sni", .boolean, .rollouts),
        Key("minimum_version", .cases(MinimumTLSVersion.self), .rollouts),
        Key("ciphers", .list(.keyword(TLSCiphers.allSupported)), .rollouts),
        Key("client_certificates", .section(clientCertificates), .rollouts), Key("hsts", .section(hsts), .rollouts),
        Key("handshakes", .section(handshakes), .rollouts), Key("alpn", .list(.text), .rollouts),
        Key("on_demand", .boolean, .rollouts),
    ]
    static let certificate: [Key] = [Key("certificate", .file, .rollouts), Key("key", .file, .rollouts)]
    static let clientCertificates: [Key] = [
        Key("ca", .file, .rollouts), Key("crl", .file, .rollouts),
        Key("mode", .keyword(["required", "optional"]), .rollouts),
        Key("verify_depth", .integer(.validVerifyDepths), .rollouts),
    ]
    static let hsts: [Key] = [
        Key("max_age", .duration(.upToTenYears), .rollouts), Key("include_subdomains", .boolean, .rollouts),
        Key("preload", .boolean, .rollouts),
    ]
    static let handshakes: [Key] = [
        Key("limit", .integer(1...1_000_000), .rollouts), Key("timeout", .timeout, .rollouts),
    ]
}

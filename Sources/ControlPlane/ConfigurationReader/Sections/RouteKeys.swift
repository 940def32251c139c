import ApusConfiguration

/// The keys of a route and its sections, some of which listeners share, in the order in which error messages list them.
enum RouteKeys {
    typealias Key = ConfigurationKey

    static let route: [Key] = matchAndTargets + actions + responses + access
    private static let matchAndTargets: [Key] = [
        Key("match", .section(match), .tenants), Key("pool", .text, .tenants),
        Key("pools", .list(.section(weightedTarget)), .tenants, only: .http),
        Key("split_key", requestKey, .tenants, only: .http), Key("redirect", .section(redirect), .tenants, only: .http),
        Key("respond", .either(.keyword(["readiness"]), .section(respond)), .tenants, only: .http),
        Key("files", .either(.directory, .section(files)), .rollouts, only: .http),
    ]
    /// The actions that run before a request is sent to the route's target.
    static let actions: [Key] = httpOnly([
        Key("rewrite", .section(rewrite), .tenants), Key("request_headers", .section(requestHeaders), .tenants),
        Key("response_headers", .section(headers), .tenants), Key("mirror", .section(mirror), .tenants),
        Key("timeouts", .section(timeouts), .tenants), Key("limits", .section(limits), .tenants),
        Key("retries", .either(.off, .section(retries)), .tenants),
        Key("rate_limit", .list(.section(rateLimit)), .tenants), Key("client_limit", .section(clientLimit), .tenants),
        Key("upgrades", .either(.off, .list(.text)), .tenants), Key("traces", .boolean, .tenants),
        Key("ban", .list(.section(ban)), .rollouts), Key("access_log", .boolean, .rollouts),
        Key("queue_priority", .cases(Route.Priority.self), .tenants),
        Key("protected_files", .named(.directory), .rollouts),
        Key("fastcgi", .section(PoolKeys.fastCGI), .rollouts),
    ])
    static let responses: [Key] = httpOnly([
        Key("error_pages", .named(.list(.either(.file, .section(errorPage)))), .tenants),
        Key("intercept_errors", .either(.off, .list(errorStatus)), .tenants),
        Key("compression", .either(.boolean, .section(compression)), .tenants),
        Key("cache", .either(.boolean, .section(cache)), .tenants),
        Key("rewrite_back", .either(.boolean, .section(rewriteBack)), .tenants),
        Key("response_rules", .list(.section(responseRule)), .tenants),
    ])
    static let access: [Key] = httpOnly([
        Key("basic_auth", .either(.off, .either(.file, .section(basicAuth))), .tenants),
        Key("forward_auth", .either(.off, .section(forwardAuth)), .tenants),
        Key("openid", .either(.off, .section(oidcClient + oidcRules)), .rollouts),
        Key("jwt", .either(.off, .section(jwt)), .tenants), Key("cors", .either(.off, .section(cors)), .tenants),
        Key("request_id", .boolean, .tenants),
    ])

    static let match: [Key] =
        httpOnly([
            Key("host", .list(.text), .tenants), Key("path", .path, .tenants), Key("path_prefix", .path, .tenants),
            Key("path_starts_with", .path, .rollouts), Key("path_regex", .text, .tenants),
            Key("methods", .list(.text), .tenants), Key("headers", conditions, .tenants),
            Key("cookies", conditions, .tenants), Key("query", conditions, .tenants),
            Key("maps", conditions, .rollouts), Key("body", .section(body), .tenants),
        ]) + [
            Key("sni", .list(.text), .rollouts, only: .tcp), Key("alpn", .list(.text), .rollouts, only: .tcp),
            Key("tls", .boolean, .rollouts, only: .tcp), Key("client", .either(.networks, .section(client)), .tenants),
            Key("file_exists", .file, .rollouts, only: .http),
            Key("pools_down", .list(.text), .rollouts, only: .http, .tcp),
        ]
    static let condition: [Key] = tenantTexts("exact", "prefix", "regex") + [Key("present", .boolean, .tenants)]
    static let body: [Key] =
        tenantTexts("json_pointer", "form_field", "equals", "prefix", "regex")
        + [Key("present", .boolean, .tenants), Key("limit", .size(1...1 << 20), .tenants)]
    static let client: [Key] = [Key("not", .networks, .tenants)]

    static let weightedTarget: [Key] = [
        Key("pool", .text, .tenants), Key("status", .integer(400...599), .tenants),
        Key("weight", .integer(0...Route.maxSplitWeight), .tenants),
    ]
    static let redirect: [Key] = [
        Key("scheme", .keyword(["http", "https"]), .tenants), Key("host", .text, .tenants),
        Key("port", .integer(1...65_535), .tenants), Key("path", .path, .tenants), Key("path_prefix", .path, .tenants),
        Key("status", .keyword(Route.Redirect.allowedStatuses.map { "\($0)" }), .tenants),
        Key("strip_query", .boolean, .tenants), Key("query", .either(.text, .section(query)), .tenants),
    ]
    static let respond: [Key] = [
        Key("status", .integer(200...599), .tenants), Key("body", .text, .tenants),
        Key("headers", .named(.list(.text)), .tenants),
    ]
    static let files: [Key] = [
        Key("directory", .directory, .rollouts), Key("index", .list(.text), .rollouts),
        Key("try", .list(.path), .rollouts), Key("precompressed", .boolean, .rollouts),
        Key("hidden", .boolean, .rollouts), Key("types", .named(.mediaType), .rollouts),
        Key("links", .list(.directory), .rollouts),
    ]

    static let rewrite: [Key] = [
        Key("path", .path, .tenants), Key("path_prefix", .path, .tenants),
        Key("query", .either(.text, .section(query)), .tenants), Key("host", .text, .tenants),
    ]
    static let query: [Key] = [Key("set", .named(.text), .tenants), Key("remove", .list(.text), .tenants)]
    static let headers: [Key] = [
        Key("set", .named(.list(.text)), .tenants), Key("add", .named(.list(.text)), .tenants),
        Key("remove", .list(.text), .tenants),
    ]
    static let requestHeaders: [Key] =
        headers + [
            Key("remove_variants", .either(.off, .keyword(["all", "dotted"])), .tenants),
            Key("remove_cookies", .list(.text), .tenants),
        ]
    static let mirror: [Key] = [
        Key("pool", .text, .tenants), Key("percent", mirrorRate, .tenants),
        Key("body_size", .size(0...1 << 20), .tenants),
    ]
    static let timeouts: [Key] = ["response", "idle", "body", "tunnel", "request", "attempt"].map {
        Key($0, .timeout, .tenants)
    }
    static let limits: [Key] = [Key("body_size", bodySize, .tenants)]
    static let retries: [Key] = PoolKeys.retries.filter { $0.name != "budget" && $0.name != "limit" }
    static let rateLimit: [Key] = [
        Key("requests", count, .tenants, only: .http), Key("connections", count, .rollouts, only: .tcp),
        Key("sessions", count, .rollouts, only: .udp),
        Key("per", .duration(.seconds(1) ... .seconds(86_400)), .tenants), Key("burst", count, .tenants),
        Key("key", requestKey, .tenants), Key("except", .networks, .tenants), Key("name", .text, .rollouts),
        Key("max_delay", .duration(RateLimit.delayRange), .rollouts, only: .http),
    ]
    static let clientLimit: [Key] = [
        Key("connections", .integer(ClientConcurrencyLimit.maxConnectionsRange), .tenants, only: .http, .tcp),
        Key("sessions", .integer(ClientConcurrencyLimit.maxConnectionsRange), .rollouts, only: .udp),
        Key("key", requestKey, .tenants, only: .http), Key("except", .networks, .tenants),
    ]
    static let ban: [Key] = [
        Key("counts", .list(.either(.cases(BanRule.Offense.self), errorStatus)), .rollouts, only: .http),
        Key("paths", .list(.path), .rollouts, only: .http), Key("count", .integer(1...10_000), .rollouts),
        Key("within", .duration(.seconds(1) ... .seconds(86_400)), .rollouts), Key("for", banTime, .rollouts),
        Key("max", banTime, .rollouts), Key("key", requestKey, .rollouts), Key("except", .networks, .rollouts),
    ]

    static let errorPage: [Key] = [Key("body", .text, .rollouts), Key("type", .mediaType, .rollouts)]
    static let compression: [Key] = [
        Key("encodings", .list(.cases(ResponseSettings.Compression.Encoding.self)), .tenants),
        Key("types", .list(.mediaType), .tenants), Key("min_size", .size(0...1 << 30), .tenants),
        Key("level", .integer(1...9), .tenants),
    ]
    static let cache: [Key] = [
        Key("ttl", .either(lifetime, .named(lifetime)), .tenants), Key("max_ttl", lifetime, .tenants),
        Key("stale_while_revalidate", .duration(.upToTenYears), .tenants),
        Key("stale_if_error", .duration(.upToTenYears), .tenants),
    ]
    static let rewriteBack: [Key] = ["locations", "cookie_paths", "cookie_domains"].map {
        Key($0, .named(.text), .tenants)
    }
    static let responseRule: [Key] = [
        Key("match", .section(responseMatch), .tenants), Key("headers", .section(headers), .tenants),
        Key("replace", .named(.section(replacement)), .tenants),
        Key("expires", .either(.keyword(["epoch", "max", "-1"]), .duration(.upToTenYears)), .tenants),
        Key("status", .integer(200...599), .tenants),
    ]
    static let responseMatch: [Key] = [
        Key("status", .list(.statuses(200...599)), .tenants),
        Key("headers", conditions, .tenants),
    ]
    static let replacement: [Key] = tenantTexts("regex", "with")

    static let basicAuth: [Key] =
        [Key("users_file", .file, .rollouts), Key("users", .named(.text), .tenants)]
        + tenantTexts("realm", "user_header")
    static let forwardAuth: [Key] = [
        Key("pool", .text, .tenants), Key("path", .path, .tenants), Key("host", .text, .tenants),
        Key("send_headers", .list(.text), .tenants), Key("copy_headers", .list(.text), .tenants),
        Key("login_url", .url, .tenants), Key("login_for", .cases(Route.ForwardAuth.LoginAudience.self), .tenants),
        Key("return_to", .cases(Route.ForwardAuth.ReturnTarget.self), .tenants),
    ]
    static let oidcClient: [Key] = [
        Key("issuer", .url, .rollouts), Key("client_id", .text, .rollouts), Key("client_secret", .text, .rollouts),
        Key("ca", .file, .rollouts), Key("scopes", .list(.text), .rollouts), Key("path", .path, .rollouts),
        Key("session", .duration(.seconds(1) ... .seconds(90 * 86_400)), .rollouts),
        Key("post_logout_url", .url, .rollouts), Key("login_parameters", .named(.text), .rollouts),
    ]
    static let oidcRules: [Key] = [
        Key("allow", .either(.off, .list(.section(oidcAllow))), .rollouts), Key("groups_claim", .text, .rollouts),
        Key("claim_headers", .named(.text), .rollouts), Key("assume_email_verified", .boolean, .rollouts),
    ]
    static let oidcAllow: [Key] = [
        Key("groups", .list(.text), .rollouts), Key("domains", .list(.text), .rollouts),
        Key("emails", .list(.text), .rollouts), Key("claims", .named(.list(.text)), .rollouts),
    ]
    static let jwt: [Key] = [
        Key("jwks_file", .file, .rollouts), Key("jwks_url", .url, .rollouts), Key("issuer", .list(.text), .tenants),
        Key("audience", .list(.text), .tenants), Key("any_audience", .boolean, .tenants),
        Key("leeway", .duration(.zero ... .seconds(3_600)), .tenants),
        Key("cookie", .text, .tenants), Key("query", .text, .tenants), Key("claim_headers", .named(.text), .tenants),
    ]
    static let cors: [Key] =
        ["origins", "methods", "headers", "expose_headers"].map { Key($0, .list(.text), .tenants) }
        + [Key("credentials", .boolean, .tenants), Key("max_age", .duration(Route.CORS.maxAgeRange), .tenants)]

    static let bodySize: Key.ValueType = .either(.keyword(["unlimited"]), .size(Route.BodySize.range))
    private static let conditions: Key.ValueType = .named(.either(.text, .section(condition)))
    private static let requestKey: Key.ValueType = .either(PoolKeys.hashVariable, .section(PoolKeys.headerOrCookie))
    private static let errorStatus: Key.ValueType = .statuses(ResponseSettings.errorStatuses)
    private static let mirrorRate: Key.ValueType = .percentage(
        PercentageSyntax(range: 0.0001...100, allowsDecimals: true)
    )
    private static let count: Key.ValueType = .integer(RateLimit.requestCountRange)
    private static let banTime: Key.ValueType = .duration(.seconds(1) ... .seconds(8_760 * 3_600))
    private static let lifetime: Key.ValueType = .duration(CacheSettings.lifetimeRange)

    private static func httpOnly(_ keys: [Key]) -> [Key] { keys.map { $0.limited(protocols: [.http]) } }
    private static func tenantTexts(_ names: String...) -> [Key] { names.map { Key($0, .text, .tenants) } }
}

extension ClientConcurrencyLimit {
    package static let maxConnectionsRange: ClosedRange<Int> = 1...1_000_000

    /// Parses the `client_limit` of an HTTP listener or a route.
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, keys: ["connections", "key", "except"]) else { return nil }
        var limit = read(section, countKey: "connections")
        let key = section.read("key", default: .clientIP, Pool.HashKey.read)
        RateLimit.warnIfKeyCanBeEmpty(key, section.field("key"))
        limit?.clientKey = key
        return limit
    }

    /// Parses the `client_limit` of a TCP or UDP listener; `countKey` is `connections` or `sessions`.
    static func read(_ field: ConfigurationValue, countKey: String) -> Self? {
        ConfigurationSection(field, keys: [countKey, "except"]).flatMap { read($0, countKey: countKey) }
    }

    private static func read(_ section: ConfigurationSection, countKey: String) -> Self? {
        let except = section.field("except")?.addressRanges() ?? []
        let count = section.requiredField(countKey, hintIfMissing: "the concurrency limit per client, such as 20")?
            .integer(in: maxConnectionsRange)
        return count.map { Self(maxConnections: $0, exemptAddresses: except) }
    }
}

extension Listener {
    /// Parses the `rate_limit` and `client_limit` of a TCP or UDP listener; `countKey` is `connections` or `sessions`.
    mutating func readClientLimits(_ section: ConfigurationSection, countKey: String) {
        rateLimits = section.read("rate_limit", default: []) { field in
            // TCP and UDP rate limits can only be keyed by client IP, since they apply before any data is read.
            RateLimit.readAll(field, countKey: countKey) { $0.keyword(oneOf: ["client_ip"]).map { _ in .clientIP } }
        }
        clientLimit = section.readOptional("client_limit") { ClientConcurrencyLimit.read($0, countKey: countKey) }
    }
}

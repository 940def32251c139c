extension RateLimit {
    package static let requestCountRange = 1...1_000_000
    private static let periodRange = Duration.seconds(1)...Duration.seconds(24 * 3_600)

    static func read(_ field: ConfigurationValue) -> Self? {
        read(field, countKey: "requests", readKey: Pool.HashKey.read)
    }

    /// Parses a `rate_limit` that counts `countKey` (`requests`, `connections` or `sessions`), using `readKey` to parse its `key`.
    static func read(_ field: ConfigurationValue, countKey: String, readKey: (ConfigurationValue) -> Pool.HashKey?)
        -> Self?
    {
        guard let section = ConfigurationSection(field, keys: [countKey, "per", "burst", "key", "except"]) else {
            return nil
        }
        let number = section.requiredField(countKey, hintIfMissing: "the rate limit per period, such as 100")
        let period = section.read("per", default: .seconds(1)) { $0.duration(in: periodRange) }
        let burst = section.readOptional("burst") { $0.integer(in: requestCountRange) }
        let key = section.readOptional("key", readKey)
        warnIfKeyCanBeEmpty(key, section.field("key"))
        let except = section.field("except")?.addressRanges() ?? []
        guard let count = number?.integer(in: requestCountRange) else { return nil }
        return Self(
            requestsPerPeriod: count,
            period: period,
            burst: burst ?? count,
            bucketKey: key,
            exemptAddresses: except
        )
    }
}

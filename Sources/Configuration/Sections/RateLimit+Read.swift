extension RateLimit {
    private static let countRange = 1...1_000_000
    private static let periodRange = Duration.seconds(1)...Duration.seconds(24 * 3_600)

    static func read(_ field: ConfigurationValue) -> Self? { read(field, of: "requests", key: Pool.HashKey.read) }

    /// Parses a limit in any unit, such as `connections`, with a custom parser for `key`.
    static func read(_ field: ConfigurationValue, of unit: String, key readKey: (ConfigurationValue) -> Pool.HashKey?)
        -> Self?
    {
        guard let section = Section(field, keys: [unit, "per", "burst", "key", "except"]) else { return nil }
        let number = section.required(unit, "the number allowed per period, such as 100")
        let period = section.read("per", default: .seconds(1)) { $0.duration(in: periodRange) }
        let burst = section.readOptional("burst") { $0.integer(in: countRange) }
        let key = section.readOptional("key", readKey)
        checkKey(key, section.field("key"))
        let except = section.field("except")?.addressRanges() ?? []
        guard let count = number?.integer(in: countRange) else { return nil }
        return Self(requests: count, period: period, burst: burst ?? count, key: key, except: except)
    }
}

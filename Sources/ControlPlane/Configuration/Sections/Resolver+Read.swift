import Base

extension Configuration.ResolverSettings {
    /// The maximum number of name servers, which are queried in turn.
    private static let maxNameServers = 8

    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, keys: ["servers", "interval", "hold", "timeout"]) else {
            return nil
        }
        var resolver = Self()
        if let servers = section.field("servers") {
            resolver.nameServers = servers.list(of: "name servers", limit: maxNameServers).compactMap {
                $0.parseNameServerAddress()
            }
        }
        resolver.ttlRange = section.read("interval", default: resolver.ttlRange, readTTLRange)
        resolver.staleRetention = section.read("hold", default: resolver.staleRetention, Hold.read)
        resolver.timeout = section.readOptional("timeout") { $0.duration(in: .milliseconds(100)...(.seconds(30))) }
        return resolver
    }

    /// Parses the range to which DNS TTLs are clamped: `min` and `max`, or a single duration for both.
    private static func readTTLRange(_ field: ConfigurationValue) -> ClosedRange<Duration>? {
        let range = Duration.milliseconds(100)...(.seconds(86_400))
        guard case .mapping = field.value else { return field.duration(in: range).map { $0...$0 } }
        guard let section = ConfigurationSection(field, keys: ["min", "max"]) else { return nil }
        let least = section.readOptional("min") { $0.duration(in: range) }
        let most = section.readOptional("max") { $0.duration(in: range) }
        // If only `min` or `max` is set, adjust the other bound's default so that min <= max.
        let defaults = Self().ttlRange
        let lower = least ?? min(defaults.lowerBound, most ?? defaults.lowerBound)
        let upper = most ?? max(defaults.upperBound, lower)
        guard lower <= upper else {
            section.field("max")?.reportExpected("at least as long as 'min'")
            return nil
        }
        return lower...upper
    }
}

extension Configuration.ResolverSettings.Hold {
    /// Parses how long stale DNS results stay in use: separate `empty` and `failed` durations, or one for both.
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        let range = Duration.zero...(.seconds(30 * 86_400))
        var hold = Self()
        guard case .mapping = field.value else {
            guard let duration = field.duration(in: range) else { return nil }
            (hold.afterEmptyAnswer, hold.afterLookupFailure) = (duration, duration)
            return hold
        }
        guard let section = ConfigurationSection(field, keys: ["empty", "failed"]) else { return nil }
        hold.afterEmptyAnswer = section.read("empty", default: hold.afterEmptyAnswer) { $0.duration(in: range) }
        hold.afterLookupFailure = section.read("failed", default: hold.afterLookupFailure) { $0.duration(in: range) }
        return hold
    }
}

extension ConfigurationValue {
    /// Parses a name server address; the port defaults to 53.
    func parseNameServerAddress() -> Endpoint? {
        if let text = value.scalar, ScopedIPAddress(text) != nil {
            return .ip(text, port: 53)
        }
        return endpoint(for: .nameServer)
    }
}

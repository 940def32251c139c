import ApusConfiguration
import Base

extension Configuration.ResolverSettings {
    /// The maximum number of name servers, which are queried in turn.
    private static let maxNameServers = 8

    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, TopLevelKeys.resolver) else { return nil }
        var resolver = Self()
        if let servers = section.field("servers") {
            resolver.nameServers = servers.list(of: "name servers", limit: maxNameServers).compactMap {
                $0.parseNameServerAddress()
            }
        }
        resolver.ttlRange = readTTLRange(section) ?? resolver.ttlRange
        resolver.staleRetention = Hold.read(section) ?? resolver.staleRetention
        resolver.timeout = section.duration("timeout")
        return resolver
    }

    /// Parses the range to which DNS TTLs are clamped: `min` and `max`, or a single duration for both.
    private static func readTTLRange(_ resolver: ConfigurationSection) -> ClosedRange<Duration>? {
        guard let field = resolver.field("interval"), case .mapping = field.value else {
            return resolver.duration("interval").map { $0...$0 }
        }
        guard let section = ConfigurationSection(field, TopLevelKeys.ttlRange) else { return nil }
        let least = section.duration("min")
        let most = section.duration("max")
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
    fileprivate static func read(_ resolver: ConfigurationSection) -> Self? {
        var hold = Self()
        guard let field = resolver.field("hold"), case .mapping = field.value else {
            guard let duration = resolver.duration("hold") else { return nil }
            (hold.afterEmptyAnswer, hold.afterLookupFailure) = (duration, duration)
            return hold
        }
        guard let section = ConfigurationSection(field, TopLevelKeys.hold) else { return nil }
        hold.afterEmptyAnswer = section.duration("empty") ?? hold.afterEmptyAnswer
        hold.afterLookupFailure = section.duration("failed") ?? hold.afterLookupFailure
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

import ApusConfiguration

extension CacheSettings {
    /// The longest duration of any cache setting: ten years.
    package static let maxDuration: Duration = .seconds(10 * 365 * 86_400)
    static let lifetimeRange: ClosedRange<Duration> = .milliseconds(1)...maxDuration
    /// One entry for each status from 200 to 599.
    private static let maxTTLEntries: Int = 400

    static func read(_ field: ConfigurationValue) -> Self? {
        var cache = Self()
        if let isOn = field.value.boolValue {
            cache.isEnabled = isOn
            return cache
        }
        guard let section = ConfigurationSection(field, RouteKeys.cache) else { return nil }
        cache.maxTTL = section.duration("max_ttl")
        cache.ttl = section.read("ttl", default: [:], readTTL)
        cache.staleWhileRevalidate = section.duration("stale_while_revalidate")
        cache.staleIfError = section.duration("stale_if_error")
        return cache
    }

    /// Parses a duration for status 200, or a mapping of statuses to durations in which the narrowest entry wins.
    private static func readTTL(_ field: ConfigurationValue) -> [Int: Duration]? {
        guard case .mapping = field.value else { return field.duration(in: lifetimeRange).map { [200: $0] } }
        var entries: [(statuses: ClosedRange<Int>, lifetime: Duration)] = []
        for entry in field.namedEntries("statuses and durations", limit: maxTTLEntries) {
            guard let statuses = entry.statuses(in: 200...599) else { continue }
            guard statuses.contains(where: allowsTTL) else {
                entry.reportErrorAtKey(
                    "a \(entry.name) response applies to one request only and is never stored; remove it"
                )
                continue
            }
            if let lifetime = entry.field.duration(in: lifetimeRange) { entries.append((statuses, lifetime)) }
        }
        var lifetimes: [Int: Duration] = [:]
        for (statuses, lifetime) in entries.sorted(by: { $0.statuses.count < $1.statuses.count }) {
            for status in statuses where allowsTTL(for: status) && lifetimes[status] == nil {
                lifetimes[status] = lifetime
            }
        }
        return lifetimes
    }
}

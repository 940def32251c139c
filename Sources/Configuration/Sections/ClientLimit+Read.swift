extension ClientLimit {
    private static let countRange = 1...1_000_000

    /// Reads the limit of an http listener or of a route.
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = Section(field, keys: ["connections", "key", "except"]) else { return nil }
        var limit = read(section, of: "connections")
        let key = section.read("key", default: .clientIP, Pool.HashKey.read)
        RateLimit.checkKey(key, section.field("key"))
        limit?.key = key
        return limit
    }

    /// Parses the `client_limit` of a TCP or UDP listener; `unit` is `connections` or `sessions`.
    static func read(_ field: ConfigurationValue, of unit: String) -> Self? {
        Section(field, keys: [unit, "except"]).flatMap { read($0, of: unit) }
    }

    private static func read(_ section: Section, of unit: String) -> Self? {
        let except = section.field("except")?.addressRanges() ?? []
        let count = section.required(unit, "how many one client may have at a time, such as 20")?
            .integer(in: countRange)
        return count.map { Self(connections: $0, except: except) }
    }
}

extension Listener {
    /// Reads the limits on each client of a listener with `protocol: tcp` or `udp`: on `connections` or `sessions`.
    mutating func readClientLimits(_ section: Section, of unit: String) {
        rateLimit = section.readOptional("rate_limit") { field in
            // TCP and UDP rate limits can only be keyed by client IP, since they apply before any data is read.
            RateLimit.read(field, of: unit) { $0.choice(of: ["client_ip"]).map { _ in .clientIP } }
        }
        clientLimit = section.readOptional("client_limit") { ClientLimit.read($0, of: unit) }
    }
}

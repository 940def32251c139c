// Parses a pool's `hash_key` and `hash_balance_factor` settings.

import ApusConfiguration

extension Pool {
    /// Parses the hash settings, which depend on the algorithm.
    mutating func readHashSettings(_ section: ConfigurationSection) {
        if let field = section.field("hash_key") { self.readHashKey(field) }
        self.hashBalanceFactor = section.readOptional("hash_balance_factor") { field in
            if let ratio = field.value.scalar.flatMap(Double.init), (1..<10).contains(ratio) {
                field.reportError(
                    "must be a percentage of the mean backend load, not a ratio; write \(Int((ratio * 100).rounded()))"
                )
                return nil
            }
            return section.wholePercent("hash_balance_factor")
        }
        switch self.algorithm {
        case .consistentHash, .maglev: return
        case .roundRobin, .leastConnections, .leastTime, .random, .ipHash: break
        }
        for key in ["hash_key", "hash_balance_factor"] {
            section.field(key)?.reportError(
                "\(key) applies only to consistent_hash and maglev, but the algorithm is \(self.algorithm.rawValue); "
                    + "remove it or change the algorithm"
            )
        }
    }

    private mutating func readHashKey(_ field: ConfigurationValue) {
        if case .list = field.value {
            self.hashKeyCandidates = field.list(of: "key sources", limit: 8).compactMap(HashKeyCandidate.read)
            return
        }
        switch HashKeyCandidate.read(field) {
        case .head(let key): self.hashKey = key
        case .body(let key): self.hashKeyCandidates = [.body(key)]
        case nil: break
        }
    }
}

extension Pool.HashKeyCandidate {
    fileprivate static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping = field.value else { return Pool.HashKey.read(field).map(Self.head) }
        let (sources, bodyOptions) = (["header", "cookie", "json_pointer"], ["where", "limit"])
        guard let section = ConfigurationSection(field, PoolKeys.hashKey) else { return nil }
        let filter = section.read("where", default: [:], readJSONElementFilter)
        let limit = section.size("limit") ?? 256 << 10
        guard sources.count(where: { section.field($0) != nil }) == 1 else {
            field.reportError("must have exactly one of 'header', 'cookie' and 'json_pointer'")
            return nil
        }
        guard let pointer = section.field("json_pointer") else {
            for key in bodyOptions { section.field(key)?.reportError("applies only to json_pointer; remove it") }
            return Pool.HashKey.readHeaderOrCookie(section).map(Self.head)
        }
        return Route.Body.readJSONPointer(pointer).map {
            .body(Pool.JSONHashKey(pointerTokens: $0, elementFilter: filter, maxScannedBodyBytes: limit))
        }
    }

    private static func readJSONElementFilter(_ field: ConfigurationValue) -> [String: String] {
        field.namedEntries("JSON member names to values", limit: 4).reduce(into: [:]) { filter, entry in
            filter[entry.name] = entry.field.text(expecting: "a value")
        }
    }
}

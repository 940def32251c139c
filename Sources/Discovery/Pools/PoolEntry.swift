import ApusConfiguration
import Base

/// An entry of a pool, before its host name is resolved.
struct PoolEntry: Sendable {
    /// The backend as it is configured, or as a list contains it.
    var backend: Pool.Backend
    /// The backend's address in canonical form, so that different notations compare equal.
    var address: Endpoint
    /// Whether the entry is in the configuration, in which case it is kept even if its host is unresolved.
    var isConfigured = false
    /// Whether the entry came from a URL, in which case it must not name a local Unix socket.
    var isFromURL = false
    /// The host's addresses, if the list included them.
    var knownAddresses: [ScopedAddress] = []
    /// The SRV name that produced the entry, if any.
    var service: String?

    init(_ backend: Pool.Backend) {
        self.backend = backend
        address = backend.address.canonical
    }
}

extension PoolEntry {
    /// Makes an entry from each SRV record, in an order that does not depend on that of the answer.
    ///
    /// `template`: The settings that all of them share; its weight applies when all records have the same weight.
    static func entries(
        of records: [ServiceRecord],
        service: String,
        template: Pool.Backend
    ) -> [PoolEntry] {
        let tiers = Set(records.map(\.priority)).sorted()
        var entries: [(place: (String, Int, Int), entry: PoolEntry)] = []
        for (tier, priority) in tiers.enumerated() {
            let equals = records.filter { $0.priority == priority }
            for (record, weight) in zip(equals, scaledSRVWeights(of: equals.map(\.weight), unit: template.weight)) {
                var backend = template
                backend.address = .host(record.target, port: record.port)
                backend.name = backend.address.text
                backend.weight = weight
                backend.backup = min(template.backup + tier, Pool.Backend.maxBackupLevel)
                var entry = PoolEntry(backend)
                entry.knownAddresses = record.addresses
                entry.service = service
                entries.append(((record.target, record.port, tier), entry))
            }
        }
        return entries.sorted { $0.place < $1.place }.map(\.entry)
    }

    /// Weights in proportion to those of SRV records: `unit` if all are equal, 256 at most.
    ///
    /// A record's weight of 0 beside others means a very small share (RFC 2782).
    static func scaledSRVWeights(of shares: [Int], unit: Int) -> [Int] {
        let limit = 256
        let highest = shares.max() ?? 0
        let divisor = shares.reduce(0, greatestCommonDivisor)
        guard unit > 0, divisor > 0 else { return shares.map { _ in unit } }
        guard shares.contains(0) || highest / divisor * unit > limit else {
            return shares.map { $0 / divisor * unit }
        }
        return shares.map { max(1, $0 * limit / highest) }
    }

    private static func greatestCommonDivisor(_ one: Int, _ other: Int) -> Int {
        other == 0 ? one : greatestCommonDivisor(other, one % other)
    }
}

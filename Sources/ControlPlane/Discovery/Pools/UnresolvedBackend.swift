import ApusConfiguration
import Base

/// A configured or discovered backend of a pool, before its hostname is resolved.
struct UnresolvedBackend: Sendable {
    /// The backend's settings, from the configuration or from service discovery.
    var backendSettings: Pool.Backend
    /// The backend's address in canonical form, so that different notations compare equal.
    var address: Endpoint
    /// Whether the backend is statically configured, in which case it is kept even if its hostname is unresolved.
    var isStaticallyConfigured = false
    /// Whether the entry came from a URL, in which case it must not name a local Unix socket.
    var isFromBackendListURL = false
    /// The host's IP addresses, if the discovery result already included them.
    var knownAddresses: [ScopedIPAddress] = []
    /// The SRV name that produced the entry, if any.
    var srvName: String?

    init(_ backend: Pool.Backend) {
        self.backendSettings = backend
        address = backend.address.canonical
    }
}

extension UnresolvedBackend {
    /// Creates one backend per SRV record, sorted so that the order of the DNS response does not matter.
    ///
    /// `template` holds the backends' shared settings. Its weight applies if all records have the same weight.
    static func backends(
        from records: [SRVRecord],
        srvName: String,
        template: Pool.Backend
    ) -> [UnresolvedBackend] {
        let tiers = Set(records.map(\.priority)).sorted()
        var entries: [(sortKey: (String, Int, Int), entry: UnresolvedBackend)] = []
        for (tier, priority) in tiers.enumerated() {
            let equals = records.filter { $0.priority == priority }
            for (record, weight) in zip(equals, scaledSRVWeights(equals.map(\.weight), baseWeight: template.weight)) {
                var backend = template
                backend.address = .host(record.target, port: record.port)
                backend.name = backend.address.text
                backend.weight = weight
                backend.backupLevel = min(template.backupLevel + tier, Pool.Backend.maxBackupLevel)
                var entry = UnresolvedBackend(backend)
                entry.knownAddresses = record.addresses
                entry.srvName = srvName
                entries.append(((record.target, record.port, tier), entry))
            }
        }
        return entries.sorted { $0.sortKey < $1.sortKey }.map(\.entry)
    }

    /// Scales SRV record weights to backend weights of at most 256.
    ///
    /// If all records have the same weight, each backend gets `baseWeight`.
    ///
    /// An SRV weight of 0 among nonzero weights means a very small share (RFC 2782).
    static func scaledSRVWeights(_ srvWeights: [Int], baseWeight: Int) -> [Int] {
        let limit = Pool.Backend.maxWeight
        let highest = srvWeights.max() ?? 0
        let divisor = srvWeights.reduce(0, Int.greatestCommonDivisor)
        guard baseWeight > 0, divisor > 0 else { return srvWeights.map { _ in baseWeight } }
        guard srvWeights.contains(0) || highest / divisor * baseWeight > limit else {
            return srvWeights.map { $0 / divisor * baseWeight }
        }
        return srvWeights.map { max(1, $0 * limit / highest) }
    }
}

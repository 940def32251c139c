package import Statistics

extension NodeProblem {
    package init(_ level: ClusterProblem.Level, _ kind: ClusterProblem.Kind, _ text: String, pool: String? = nil) {
        self.init(kind: kind.rawValue, level: level.rawValue, text: text, pool: pool)
    }
}

extension PoolReport.DiscoverySource {
    /// The phrase that follows the pool's name if the last lookup failed or found nothing; otherwise nil.
    package var problem: String? {
        guard state == "held" || state == "missing" else { return nil }
        let reason: String = lastLookupError ?? "it has no entries"
        return "has no current list from \(name): \(reason)"
    }
}

import Control
import Statistics

/// Detects the differences between configurations that are never intended, and that outlast a change in progress.
struct MismatchMonitor {
    /// A member that serves clients.
    struct Member: Equatable {
        var name: String
        var host: String
        /// The instance number, or 0 if the member has none.
        var instance: UInt16
        var digest: UInt64
        /// The digest of the secrets, which is known only for the instances of this node's host.
        var secretsDigest: UInt64?
    }

    private enum Subject: Hashable {
        case host(String)
        case backend(pool: String, address: String)

        /// The time that one step of a rolling change may take, apart from a drain.
        var gracePeriod: Duration { if case .host = self { .seconds(30) } else { .seconds(300) } }
    }

    private struct Mismatch {
        /// The members' names by their digest or limit.
        var groups: [String: [String]]
        /// The smallest size that each group has had.
        var minSizes: [String: Int]
        /// When the mismatch began, or last came closer to its end.
        var since: Duration
    }

    /// The limits of each configuration that a member runs, as far as they have been fetched.
    private var limits: [UInt64: [ConfigurationSummary.Limit]] = [:]
    /// The members from which the mismatches were computed; nil if limits have arrived since.
    private var members: [Member]?
    private var mismatches: [Subject: Mismatch] = [:]

    func hasLimits(of digest: UInt64) -> Bool { self.limits[digest] != nil }

    mutating func recordLimits(of summary: ConfigurationSummary) {
        (self.limits[summary.digest], self.members) = (summary.limits, nil)
    }

    /// Returns the problems, each with a complete sentence that is the same on all nodes that find it.
    ///
    /// - Parameters:
    ///   - members: The members to compare, sorted by name.
    ///   - isInRollout: Whether a rollout is running, which may keep hosts on different revisions for any time.
    ///   - drainTime: How long a node may take to stop.
    ///   - now: The monotonic time.
    /// - Returns: At most one problem for each host and each pool.
    mutating func update(_ members: [Member], isInRollout: Bool, drainTime: Duration, now: Duration) -> [NodeProblem] {
        if members != self.members { self.findMismatches(among: members, now: now) }
        if isInRollout { for subject in Array(self.mismatches.keys) { self.mismatches[subject]?.since = now } }
        var hosts: [String] = []
        var backends: [String: [String: Mismatch]] = [:]
        for (subject, mismatch) in self.mismatches where now - mismatch.since >= subject.gracePeriod + drainTime {
            switch subject {
            case .host(let name): hosts.append(name)
            case .backend(let pool, let address): backends[pool, default: [:]][address] = mismatch
            }
        }
        return hosts.sorted().map(Self.problem)
            + backends.sorted { $0.key < $1.key }.compactMap { Self.problem(pool: $0.key, backends: $0.value) }
    }

    private mutating func findMismatches(among members: [Member], now: Duration) {
        let names: [UInt64: [String]] = Dictionary(grouping: members, by: \.digest).mapValues { $0.map(\.name) }
        (self.members, self.limits) = (members, self.limits.filter { names[$0.key] != nil })
        var found: [Subject: [String: [String]]] = [:]
        // Nodes without a number may share a machine and still have separate files.
        for (host, instances) in Dictionary(grouping: members.filter { $0.instance > 0 }, by: \.host) {
            var (digests, secrets): ([String: UInt64], [String: UInt64]) = ([:], [:])
            for member in instances {
                (digests[member.name], secrets[member.name]) = (member.digest, member.secretsDigest)
            }
            for group in ConfigurationGroup.groups(of: digests).flatMap({ $0.divided(bySecrets: secrets) }) {
                found[.host(host), default: [:]]["\(group.digest) \(group.secretsDigest ?? 0)"] = group.members
            }
        }
        for (digest, limits) in self.limits {
            for limit in limits {
                let subject: Subject = .backend(pool: limit.pool, address: limit.address)
                let value: String = limit.maxConnections.map { "\($0)" } ?? "none"
                found[subject, default: [:]][value, default: []] += names[digest] ?? []
            }
        }
        let previous: [Subject: Mismatch] = self.mismatches
        self.mismatches = [:]
        for (subject, groups) in found where groups.count > 1 {
            var mismatch: Mismatch = Mismatch(groups: groups, minSizes: groups.mapValues(\.count), since: now)
            if let old = previous[subject] {
                // A rolling change keeps shrinking one group, whereas restarts and autoscaling let it grow again.
                if !old.minSizes.contains(where: { groups[$0.key]?.count ?? 0 < $0.value }) {
                    mismatch.since = old.since
                }
                mismatch.minSizes.merge(old.minSizes.filter { groups[$0.key] != nil }) { min($0, $1) }
            }
            self.mismatches[subject] = mismatch
        }
    }

    private static func problem(host: String) -> NodeProblem {
        let text: String =
            "the instances of \(host) run different configurations; see apus diff, and run apus reload there"
        return NodeProblem(.warning, .configurationMismatch, text)
    }

    private static func problem(pool: String, backends: [String: Mismatch]) -> NodeProblem? {
        guard let (address, mismatch) = backends.min(by: { $0.key < $1.key }) else { return nil }
        let limits: [String] = mismatch.groups.sorted { $0.key < $1.key }.map { limit, members in
            "\(limit) at \(members.min() ?? "")" + (members.count > 1 ? " and \(members.count - 1) more" : "")
        }
        let others: String = backends.count > 1 ? " and \(backends.count - 1) more" : ""
        let text: String =
            "has different max_connections for \(address) (\(limits.joined(separator: ", ")))\(others); see apus diff"
        return NodeProblem(.warning, .configurationMismatch, text, pool: pool)
    }
}

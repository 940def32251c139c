import Cluster
import NIOConcurrencyHelpers
import Statistics

/// Caches the other members' statistics, so they are queried about once a second however many clients watch.
final class MemberStatisticsCache: Sendable {
    /// The members' reports, and which members did not send any.
    struct Round: Sendable {
        var reports: [(member: String, report: NodeReport)] = []
        var silent: [String] = []
        /// Members whose release is too old to report statistics.
        var older: [String] = []
    }

    private static let ageMax = Duration.milliseconds(800)

    private let last = NIOLockedValueBox<(time: Duration, round: Task<Round, Never>)?>(nil)

    /// Queries all other members, unless a recent result is cached.
    func all(by cluster: ClusterService) async -> Round {
        let now = StatisticsSampler.now
        let round = self.last.withLockedValue { last in
            if let last, now - last.time < Self.ageMax { return last.round }
            let round = Task { await Self.ask(nil, by: cluster) }
            last = (now, round)
            return round
        }
        return await round.value
    }

    /// Queries the named members, or all if `names` is nil.
    static func ask(_ names: Set<String>?, by cluster: ClusterService) async -> Round {
        let question = Packer.bytes(StatisticsQuery(.numbers))
        var round = Round()
        for reply in await cluster.inquire(question, of: names) {
            switch reply.outcome {
            case .answered(let bytes):
                if let report = Packer.value(NodeReport.self, in: bytes) {
                    round.reports.append((reply.member, report))
                } else {
                    round.silent.append(reply.member)
                }
            case .silent: round.silent.append(reply.member)
            case .older: round.older.append(reply.member)
            }
        }
        return round
    }
}

import Base

@testable import Gossip

extension SimulatedProcess {
    /// The key of a count that only increases, so peers must never see it decrease.
    static let ratchet = BackendKey(rawValue: 1)

    /// Gives a process its first load and health reports.
    func fillLoad(_ scenario: ClusterScenario, using random: inout SeededGenerator) {
        report.counts = [.init(key: Self.ratchet, inFlight: 1)]
        for key in 0..<scenario.backends {
            report.counts.append(.init(key: BackendKey(rawValue: UInt64(key + 2)), inFlight: 0))
        }
        report.rates = [.init(key: PoolKey(rawValue: 7), milliPerSecond: 1_000)]
        ownHealthReports = (0..<scenario.backends).map { key in
            HealthReport(
                key: BackendKey(rawValue: UInt64(key + 2)),
                isUp: random.below(4) > 0,
                streak: 3,
                ageMilliseconds: 100
            )
        }
        moveLoad(using: &random)
    }

    /// Lets some requests begin and end.
    func moveLoad(using random: inout SeededGenerator) {
        report.counts[0].inFlight += 1
        for _ in 0..<min(3, report.counts.count - 1) {
            let index = 1 + random.below(report.counts.count - 1)
            report.counts[index].inFlight = random.below(3) == 0 ? 0 : UInt32(random.below(200))
        }
        report.inFlight = report.counts.dropFirst().reduce(0) { $0 &+ $1.inFlight }
    }

    /// Removes half of the backends from the configuration.
    func loseBackends() {
        let rest = report.counts.count / 2
        report.counts.removeLast(report.counts.count - max(2, rest))
        ownHealthReports.removeAll { healthReport in !report.counts.contains { $0.key == healthReport.key } }
        report.inFlight = report.counts.dropFirst().reduce(0) { $0 &+ $1.inFlight }
    }
}

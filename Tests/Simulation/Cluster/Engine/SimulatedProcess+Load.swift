import Base

@testable import Gossip

extension SimulatedProcess {
    /// The key of a count that only increases, so peers must never see it decrease.
    static let ratchet = BackendKey(rawValue: 1)

    /// Gives a process its first load and health reports.
    func fillLoad(_ scenario: ClusterScenario, using random: inout SeededRandomGenerator) {
        report.backendCounts = [.init(key: Self.ratchet, inFlight: 1)]
        for key in 0..<scenario.backends {
            report.backendCounts.append(.init(key: BackendKey(rawValue: UInt64(key + 2)), inFlight: 0))
        }
        report.poolRates = [.init(key: PoolKey(rawValue: 7), milliPicksPerSecond: 1_000)]
        ownHealthReports = (0..<scenario.backends).map { key in
            HealthReport(
                key: BackendKey(rawValue: UInt64(key + 2)),
                isUp: random.nextIntBelow(4) > 0,
                consecutiveResults: 3,
                ageMilliseconds: 100
            )
        }
        moveLoad(using: &random)
    }

    /// Lets some requests begin and end.
    func moveLoad(using random: inout SeededRandomGenerator) {
        report.backendCounts[0].inFlight += 1
        for _ in 0..<min(3, report.backendCounts.count - 1) {
            let index = 1 + random.nextIntBelow(report.backendCounts.count - 1)
            report.backendCounts[index].inFlight = random.nextIntBelow(3) == 0 ? 0 : UInt32(random.nextIntBelow(200))
        }
        report.inFlight = report.backendCounts.dropFirst().reduce(0) { $0 &+ $1.inFlight }
    }

    /// Removes half of the backends from the configuration.
    func loseBackends() {
        let rest = report.backendCounts.count / 2
        report.backendCounts.removeLast(report.backendCounts.count - max(2, rest))
        ownHealthReports.removeAll { healthReport in !report.backendCounts.contains { $0.key == healthReport.key } }
        report.inFlight = report.backendCounts.dropFirst().reduce(0) { $0 &+ $1.inFlight }
    }
}

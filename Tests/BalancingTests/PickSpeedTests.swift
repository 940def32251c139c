import Balancing
import Base
import Testing

/// Prints the cost of a pick and a refresh.
///
/// Nothing is asserted, since hosts differ.
///
/// Use a release build: `swift test -c release -Xswiftc -enable-testing --filter PickSpeed`.
@Suite(.serialized) struct PickSpeedTests {
    #if DEBUG
    private static let rounds = 20
    #else
    private static let rounds = 100_000
    #endif

    private func nanoseconds(_ body: () -> Void) -> Double {
        let clock = ContinuousClock()
        let times = (0..<3).map { _ in clock.measure { for _ in 0..<Self.rounds { body() } } }
        return (times.min() ?? .zero) / .nanoseconds(1) / Double(Self.rounds)
    }

    @Test(arguments: [10, 100, 1000], [nil, 1000]) func pick_and_refresh_cost(count: Int, maxConnections: Int?) {
        var random = FastRandomGenerator(seed: 1)
        let backends = (0..<count).map { backend("backend-\($0)", maxConnections: maxConnections) }
        let node = SimulatedNode.cluster(3, .leastConnections, backends)[0]
        for backend in node.backends { for _ in 0..<3 + random.nextIntBelow(3) { backend.load.incrementInFlight() } }
        let counts = (0..<count).map {
            ClusterLoadEstimator.Report.BackendInFlight(backendIndex: $0, inFlight: 3 + random.nextIntBelow(3))
        }
        let report = ClusterLoadEstimator.Report(counts: counts, picksPerSecond: 1000)
        for member in ["node-1", "node-2"] { node.receive(report, from: member, at: 0) }
        node.refresh(at: 50)
        let plain = BackendSelectionTable(algorithm: .leastConnections, backends: node.backends)
        let best = BackendSelectionTable(
            algorithm: .random,
            backends: node.backends,
            targetTrafficShares: node.coordinator.targetTrafficShares
        )
        func time(_ table: BackendSelectionTable) -> Int {
            let time = nanoseconds {
                if case .backend(let index) = table.acquire(key: 0, random: &random) { table.release(backendAt: index) }
            }
            return Int(time.rounded())
        }
        var now = 50
        let refresh = nanoseconds {
            now += 1
            node.refresh(at: now)
        }
        let figures =
            "own counts \(time(plain)), targets \(time(node.table)), random \(time(best)), refresh \(Int(refresh))"
        print("\(count) backends\(maxConnections == nil ? "" : " with limits"), ns: \(figures)")
        #expect(node.inFlight.allSatisfy { 3...5 ~= $0 })
    }
}

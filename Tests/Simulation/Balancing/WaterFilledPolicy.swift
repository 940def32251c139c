import Balancing
import Base

/// The policy of real nodes: a ``BackendSelectionTable`` for least connections, with a ``PoolLoadCoordinator`` that computes its targets.
struct WaterFilledPolicy: DispatchPolicy {
    private var backends: [BackendSelectionTable.Backend]
    private var table: BackendSelectionTable
    private var coordinator: PoolLoadCoordinator
    private let loads: [BackendLoad]

    init(member: Int, weights: [Int]) {
        let loads = weights.map { _ in BackendLoad() }
        let backends = weights.indices.map { index in
            BackendSelectionTable.Backend(
                name: "10.0.0.\(index):80",
                weight: weights[index],
                isUsable: true,
                load: loads[index]
            )
        }
        self.loads = loads
        self.backends = backends
        coordinator = PoolLoadCoordinator(node: Self.name(member), backends: backends)
        table = BackendSelectionTable(
            algorithm: .leastConnections,
            backends: backends,
            targetTrafficShares: coordinator.targetTrafficShares
        )
    }

    mutating func pick(random: inout FastRandomGenerator, at now: Double) -> Int? {
        guard case .backend(let backend) = table.acquire(key: 0, random: &random) else { return nil }
        return backend
    }

    mutating func complete(_ backend: Int, hold: Double, at now: Double) {
        loads[backend].recordCompletion(nanoseconds: UInt64(hold * 1e9))
    }

    mutating func publish(at now: Double) -> PublishedLoad {
        let report = coordinator.makeLoadReport(now: .seconds(now)).report
        return PublishedLoad(inFlight: report.counts.map(\.inFlight), arrivalRate: report.picksPerSecond ?? 0)
    }

    mutating func receive(_ load: PublishedLoad, from member: Int, at now: Double) {
        let counts = load.inFlight.enumerated().map {
            ClusterLoadEstimator.Report.BackendInFlight(backendIndex: $0, inFlight: $1)
        }
        let report = ClusterLoadEstimator.Report(counts: counts, picksPerSecond: load.arrivalRate)
        coordinator.receive(report, from: Self.name(member), now: .seconds(now))
    }

    mutating func refresh(at now: Double) {
        coordinator.refreshTargetShares(now: .seconds(now))
    }

    mutating func setMembers(_ live: [Int], at now: Double) {
        coordinator.setMembers(live.map { ClusterLoadEstimator.Member(name: Self.name($0)) })
    }

    mutating func setWeights(_ weights: [Int], at now: Double) {
        for index in backends.indices {
            backends[index].weight = weights[index]
            backends[index].isUsable = weights[index] > 0
        }
        coordinator.setBackends(backends)
        table = BackendSelectionTable(
            algorithm: .leastConnections,
            backends: backends,
            reusing: table,
            targetTrafficShares: coordinator.targetTrafficShares
        )
    }

    private static func name(_ member: Int) -> String {
        "node-\(member)"
    }
}

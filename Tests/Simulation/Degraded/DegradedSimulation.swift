import Balancing
import Base
import Glibc

/// Runs the real weigher, load coordinator and selection table against simulated backends.
final class DegradedSimulation {
    final class Request {
        var (start, work, backend) = (0.0, 0.0, 0)
        var (latency, succeeded) = (Double?.none, false)
    }

    private final class Node {
        let name: String
        var backends: [BackendSelectionTable.Backend]
        var weigher: PoolWeigher
        var coordinator: PoolLoadCoordinator
        var table: BackendSelectionTable
        var outcomes: [BackendOutcomes]

        init(
            _ name: String,
            _ scenario: DegradedScenario,
            _ algorithm: BalancingAlgorithm,
            _ settings: PoolWeigher.Settings
        ) {
            self.name = name
            backends = (0..<scenario.backends).map {
                var backend = BackendSelectionTable.Backend(
                    name: "\($0)",
                    weight: 1,
                    isUsable: true,
                    load: BackendLoad(),
                    zoneRank: scenario.zone(of: $0)
                )
                backend.distance = Int(scenario.zones[backend.zoneRank] * 1e6)
                return backend
            }
            weigher = PoolWeigher(settings, now: .zero)
            coordinator = PoolLoadCoordinator(node: name, backends: backends)
            table = BackendSelectionTable(algorithm: algorithm, backends: [], cursor: RoundRobinCursor(node: name))
            outcomes = backends.map { _ in BackendOutcomes() }
            rebuild()
        }

        func rebuild() {
            weigher.rate(&backends)
            coordinator.setBackends(backends)
            let shares = table.algorithm == .roundRobin ? nil : coordinator.targetTrafficShares
            table = BackendSelectionTable(
                algorithm: table.algorithm,
                backends: backends,
                reusing: table,
                targetTrafficShares: shares,
                spills: weigher.spills
            )
        }
    }

    /// The requests that arrived during the fault.
    private(set) var requests: [Request] = []
    /// The seconds from the end of the fault until no node reduced a share because of failures.
    private(set) var recoveryTime = 0.0
    private let scenario: DegradedScenario
    private let nodes: [Node]
    private var (traffic, random): (FastRandomGenerator, FastRandomGenerator)
    private let clock = SimulatedClock()
    private var busy: [Int]
    private var queues: [[() -> Void]]

    init(
        _ scenario: DegradedScenario,
        _ algorithm: BalancingAlgorithm,
        nodes count: Int,
        settings: PoolWeigher.Settings,
        seed: UInt64
    ) {
        self.scenario = scenario
        (traffic, random) = (FastRandomGenerator(seed: seed), FastRandomGenerator(seed: ~seed))
        nodes = (0..<count).map { Node("node-\($0)", scenario, algorithm, settings) }
        busy = Array(repeating: 0, count: scenario.backends)
        queues = busy.map { _ in [] }
        for node in nodes {
            node.coordinator.setMembers(nodes.map { .init(name: $0.name) })
            clock.after(random.unit() / 10) { self.tick(node) }
        }
        arrive()
        clock.run(for: DegradedScenario.faultPeriod.upperBound)
        while requests.contains(where: { $0.latency == nil })
            || clock.now < 120 && nodes.contains(where: { $0.backends[0].rating.failureFactor < 1 })
        { clock.run(for: 1) }
        clock.stop()
        queues = []
    }

    var failedShare: Double { share { !$0.succeeded } }
    var meanLatency: Double {
        let latencies = requests.filter(\.succeeded).compactMap(\.latency)
        return latencies.reduce(0, +) / Double(max(1, latencies.count))
    }

    func share(ofZone zone: Int) -> Double { share { scenario.zone(of: $0.backend) == zone } }
    func share(where matches: (Request) -> Bool) -> Double {
        Double(requests.count(where: matches)) / Double(requests.count)
    }

    private var isFaulty: Bool { DegradedScenario.faultPeriod.contains(clock.now) }

    private func tick(_ node: Node) {
        let now = Duration.seconds(clock.now)
        let (outcomes, report) = (node.outcomes, node.coordinator.makeLoadReport(now: now).report)
        node.outcomes = outcomes.map { _ in BackendOutcomes() }
        for (index, new) in outcomes.enumerated() { node.weigher.record(new, ofBackend: index) }
        let shared = node.weigher.isComparing ? outcomes : []
        for peer in nodes where peer !== node && random.unit() >= scenario.gossipLoss {
            clock.after(scenario.gossipDelay) { [clock] in
                peer.coordinator.receive(report, from: node.name, now: .seconds(clock.now))
                for (index, new) in shared.enumerated() { peer.weigher.record(new, ofBackend: index) }
            }
        }
        if now >= node.weigher.nextUpdateAt, node.weigher.update(now: now) { node.rebuild() }
        node.coordinator.reshuffleTieBreakRanks(wallClockMilliseconds: UInt64(clock.now * 1_000))
        node.coordinator.refreshTargetShares(now: now)
        if node.backends[0].rating.failureFactor < 1 {
            recoveryTime = clock.now - DegradedScenario.faultPeriod.upperBound
        }
        clock.after(PoolWeigher.updateInterval / .seconds(1)) { self.tick(node) }
    }

    private func arrive() {
        clock.after(traffic.exponential(mean: 1 / (isFaulty ? scenario.peak ?? scenario.rate : scenario.rate))) {
            self.arrive()
        }
        let (node, request) = (nodes[random.nextIntBelow(nodes.count)], Request())
        guard case .backend(let index) = node.table.acquire(key: 0, random: &random) else {
            preconditionFailure("no backend")
        }
        let normal = (2 * traffic.exponential(mean: 1)).squareRoot() * cos(2 * .pi * traffic.unit())
        (request.start, request.backend) = (clock.now, index)
        request.work =
            scenario.work * exp(0.4 * normal - 0.08)
            * (traffic.unit() < scenario.costly.share ? scenario.costly.factor : 1)
        if isFaulty { requests.append(request) }
        let patience = traffic.unit() < scenario.cancelling ? traffic.unit() * scenario.work : scenario.patience
        clock.after(patience) { self.end(request, on: node, succeeded: nil) }
        if traffic.unit() < fault(scenario.failing, index) ?? 0 || scenario.sheds && busy[index] == scenario.slots {
            return clock.after(0.001) { self.end(request, on: node, succeeded: false) }
        }
        if busy[index] < scenario.slots {
            serve(request, for: node)
        } else {
            queues[index].append { self.serve(request, for: node) }
        }
    }

    private func fault(_ values: [Double], _ backend: Int) -> Double? {
        isFaulty && backend < values.count ? values[backend] : nil
    }

    private func serve(_ request: Request, for node: Node) {
        let (index, faultLeft) = (request.backend, max(0, DegradedScenario.faultPeriod.upperBound - clock.now))
        busy[index] += 1
        clock.after(min(request.work * (fault(scenario.slowness, index) ?? 1), faultLeft + request.work)) { [self] in
            busy[index] -= 1
            if !queues[index].isEmpty { queues[index].removeFirst()() }
            clock.after(scenario.zones[scenario.zone(of: index)]) { self.end(request, on: node, succeeded: true) }
        }
    }

    /// Ends a request, where a nil result means that the client canceled it.
    private func end(_ request: Request, on node: Node, succeeded: Bool?) {
        guard request.latency == nil else { return }
        (request.latency, request.succeeded) = (clock.now - request.start, succeeded == true)
        let nanoseconds = UInt64((clock.now - request.start) * 1e9)
        node.backends[request.backend].load.recordCompletion(nanoseconds: nanoseconds)
        var outcome = request.succeeded ? BackendOutcomes(successes: 1) : BackendOutcomes(failures: 1)
        if request.succeeded { outcome.times.record(nanoseconds: nanoseconds) }
        if succeeded == nil { outcome.waits.record(nanoseconds: nanoseconds) }
        node.outcomes[request.backend].add(outcome)
    }
}

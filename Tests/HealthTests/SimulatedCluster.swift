import Base
import Health

/// Nodes that check one backend together, on a virtual clock.
///
/// Assignments, verdicts, histories and schedules are the real ones; messages take up to 200 ms, and some get lost.
struct SimulatedCluster {
    static let interval = Duration.seconds(5)
    static let timeout = Duration.seconds(1)
    static let healthyThreshold = 2
    static let unhealthyThreshold = 3
    /// The worst-case time to detect a dead backend, when a check has just passed.
    static let window = interval * 1.1 * Double(unhealthyThreshold) + timeout

    private static let step = Duration.milliseconds(50)

    struct Node {
        var name: String
        var verdict: BackendHealthConsensus
        var history: HealthCheckHistory
        var nextCheck: Duration?
        var nextReportTime = Duration.zero
        var isAlive = true
        var isDraining = false
        /// Whether the backend responds to this node.
        var reaches = true
        var checks = 0
    }

    private struct Message {
        var from: String
        var to: Int
        var observation: BackendHealthConsensus.Observation
        var sentAt: Duration
        var arrivesAt: Duration
    }

    var nodes: [Node]
    /// The share of messages that get lost.
    var loss = 0.1
    var respondsWithDrainStatus = false
    private(set) var now = Duration.zero
    /// All transitions so far, with their time and node.
    private(set) var log: [(time: Duration, node: String, transition: HealthCheckHistory.Transition)] = []
    private var news: [Message] = []
    private var random: SeededGenerator
    private let backend: UInt64

    init(count: Int, seed: UInt64, allowsSelfDrain: Bool = false) {
        random = SeededGenerator(state: seed)
        backend = random.next()
        let timing = BackendHealthConsensus.Timing(interval: Self.interval, timeout: Self.timeout)
        nodes = (1...count).map {
            Node(
                name: "lb-\($0)",
                verdict: BackendHealthConsensus(nodeName: "lb-\($0)", timing: timing, now: .zero),
                history: Self.history(.unchecked)
            )
        }
        for index in nodes.indices where allowsSelfDrain { nodes[index].verdict.allowSelfDrain() }
        membersChanged()
    }

    var live: [Node] { nodes.filter(\.isAlive) }
    var checkers: [Int] { nodes.indices.filter { nodes[$0].isAlive && nodes[$0].verdict.isCheckingLocally } }

    private static func history(_ state: HealthCheckHistory.State) -> HealthCheckHistory {
        HealthCheckHistory(state: state, healthyThreshold: healthyThreshold, unhealthyThreshold: unhealthyThreshold)
    }

    /// Tells every node which nodes are alive and not drained.
    mutating func membersChanged() {
        let able = live.filter { !$0.isDraining }.map(\.name)
        let assignment = HealthCheckerAssignment(members: able)
        let candidates = assignment.checkerNames(
            forBackend: backend,
            count: HealthCheckerAssignment.candidatesPerBackend
        )
        for index in nodes.indices where nodes[index].isAlive {
            take(nodes[index].verdict.setCheckerCandidates(to: candidates, now: now), at: index)
        }
    }

    /// Kills a node; the others learn of it at once.
    mutating func kill(_ index: Int) {
        nodes[index].isAlive = false
        for other in nodes.indices where nodes[other].isAlive {
            take(nodes[other].verdict.removeMember(nodes[index].name, now: now), at: other)
        }
        membersChanged()
    }

    /// Advances the virtual clock.
    mutating func run(for duration: Duration) {
        let end = now + duration
        while now < end {
            now += Self.step
            deliver()
            for index in nodes.indices where nodes[index].isAlive { act(index) }
        }
    }

    private mutating func act(_ index: Int) {
        if let due = nodes[index].nextCheck, due <= now {
            nodes[index].checks += 1
            let (reaches, drain) = (nodes[index].reaches, nodes[index].verdict.selfDrain)
            let transition =
                reaches && respondsWithDrainStatus && nodes[index].verdict.acceptsDrainStatus
                ? nodes[index].history.record(drainStatus: 404)
                : nodes[index].history.record(isSuccess: reaches && !respondsWithDrainStatus)
            nodes[index].nextCheck = now + HealthCheckSchedule(interval: Self.interval).nextDelay(using: &random)
            take(nodes[index].verdict.recordCheck(nodes[index].history, now: now), at: index)
            if transition != .unchanged || drain != nodes[index].verdict.selfDrain { broadcast(index) }
        }
        if let event = nodes[index].verdict.nextEvaluationAt, event <= now {
            take(nodes[index].verdict.expireReportsAndReevaluate(now: now), at: index)
        }
        if nodes[index].nextReportTime <= now { broadcast(index) }
    }

    private mutating func take(_ change: BackendHealthConsensus.Change, at index: Int) {
        if change.transition != .unchanged { log.append((now, nodes[index].name, change.transition)) }
        switch change.checkAction {
        case .unchanged: break
        case .startChecking, .checkNow:
            if nodes[index].nextCheck == nil {
                nodes[index].history = Self.history(nodes[index].verdict.state)
                nodes[index].nextCheck = now + HealthCheckSchedule(interval: Self.interval).firstDelay(using: &random)
            }
            if change.checkAction == .checkNow { nodes[index].nextCheck = now }
        case .checkSoon:
            let delay = HealthCheckSchedule(interval: Self.interval).fastRecheckDelay(
                unhealthyThreshold: nodes[index].history.unhealthyThreshold,
                using: &random
            )
            nodes[index].nextCheck = nodes[index].nextCheck.map { min($0, now + delay) }
        case .stopChecking: nodes[index].nextCheck = nil
        }
    }

    private mutating func broadcast(_ index: Int) {
        nodes[index].nextReportTime = now + .seconds(1)
        guard let observation = nodes[index].verdict.localObservation(now: now) else { return }
        for other in nodes.indices where other != index && Double.random(in: 0..<1, using: &random) >= loss {
            let arrival = now + .milliseconds(Int.random(in: 0...200, using: &random))
            let message = Message(
                from: nodes[index].name,
                to: other,
                observation: observation,
                sentAt: now,
                arrivesAt: arrival
            )
            news.append(message)
        }
    }

    private mutating func deliver() {
        let arrived = news.filter { $0.arrivesAt <= now }
        news.removeAll { $0.arrivesAt <= now }
        // The messages of a member arrive in their order, as gossip guarantees.
        for message in arrived.sorted(by: { $0.sentAt < $1.sentAt }) where nodes[message.to].isAlive {
            let isSenderLive = live.contains { $0.name == message.from }
            guard isSenderLive else { continue }
            take(
                nodes[message.to].verdict.receiveReport(from: message.from, message.observation, now: now),
                at: message.to
            )
        }
    }
}

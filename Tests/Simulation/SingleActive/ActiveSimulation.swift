import Base
import Health

/// Runs one `single_active` pool on several nodes, with a virtual network, clock, disk and data plane.
struct ActiveSimulation {
    struct Violation: Error { let message: String }

    private struct Node {
        var id: ActiveReport.Member
        var machine = ActiveStateMachine()
        var isRunning = true
        var hasPool = true
        var side = 0
        var skew: UInt64 = 0
        var stored: ActiveChoice?
        /// The members that gossip lists, and the tick at which it gives up on each.
        var members: [ActiveReport.Member: Int] = [:]
        var states: [String: BackendState] = [:]
        var blocked: String?
        var sessions: Set<String> = []

        var gate: ActiveGate { machine.pools["db"]?.gate ?? ActiveGate() }
        var isServing: Bool { isRunning && hasPool }
    }

    private struct Message {
        var due: Int
        let from: ActiveReport.Member
        let to: ActiveReport.Member
        /// The encoded report, or nil for a timeout.
        var bytes: [UInt8]?
        var isResponse = false
    }

    private static let backends = ["a", "b", "c"]
    private var random: FastRandomGenerator
    private var nodes: [Node] = []
    private var messages: [Message] = []
    private var states: [String: BackendState] = ["a": .up, "b": .up, "c": .up]
    /// The links whose last request was lost, and whose next one is not, so that members still reach one another.
    private var lossyLinks: Set<[String]> = []
    private var tick = 0
    private var isPartitioned = false
    private let failsBack: Bool
    /// The only backend that may get sessions, while nothing justifies a change.
    private var pinned: String? = "a"
    private(set) var trace: [String] = []

    private var now: Duration { .milliseconds(100 * tick) }

    init(seed: UInt64) {
        random = FastRandomGenerator(seed: seed)
        failsBack = random.nextIntBelow(3) == 0
        for index in 0...random.nextIntBelow(5) {
            nodes.append(Node(id: .init(name: "n\(index)", epoch: 0), skew: random.next() % 100_000))
        }
    }

    mutating func run() throws(Violation) {
        try settle()
        for _ in 0..<8 {
            switch random.nextIntBelow(6) {
            case 0: try disturbNodes()
            case 1:
                trace.append("\(tick): all nodes restart")
                for index in nodes.indices { restart(index) }
            case 2: try blockRoute()
            case 3: try partition()
            default:
                for _ in 0...random.nextIntBelow(3) { try changeBackend() }
                if random.nextIntBelow(2) == 0 { try disturbNodes() }
            }
            try settle()
        }
    }

    // MARK: Faults

    private mutating func restart(_ index: Int) {
        let old = nodes[index]
        nodes[index] = Node(id: .init(name: old.id.name, epoch: UInt64(tick)), skew: old.skew, stored: old.stored)
    }

    /// Crashes a node, replaces it with a new one, or removes its pool for a while.
    private mutating func disturbNodes() throws(Violation) {
        let (index, kind) = (random.nextIntBelow(nodes.count), random.nextIntBelow(3))
        trace.append("\(tick): n\(index) \(["loses its pool", "crashes", "is replaced"][kind])")
        (nodes[index].hasPool, nodes[index].isRunning, nodes[index].sessions) = (false, kind == 0, [])
        if kind == 2, nodes.count > 1 { nodes[index].stored = nil }
        try advance(1 + random.nextIntBelow(60))
        if kind == 0 { nodes[index].hasPool = true } else { restart(index) }
    }

    private mutating func changeBackend() throws(Violation) {
        let backend = Self.backends[random.nextIntBelow(3)]
        let faults: [BackendState?] = [.down, .draining, nil]
        states[backend] = states[backend] == .up ? faults[random.nextIntBelow(3)] : .up
        trace.append("\(tick): \(backend) is \(states[backend]?.rawValue ?? "removed")")
        if backend == pinned || failsBack { pinned = nil }
        try advance(random.nextIntBelow(30))
    }

    private mutating func blockRoute() throws(Violation) {
        guard nodes.count > 1 else { return }
        let index = random.nextIntBelow(nodes.count)
        trace.append("\(tick): n\(index) loses its route")
        nodes[index].blocked = pinned
        try advance(60)
        let isShown = nodes.allSatisfy { $0.machine.pools["db"]?.disagreements == ["n\(index)": "backend_down"] }
        try require(isShown || pinned == nil, "a lost route is not reported")
        nodes[index].blocked = nil
    }

    private mutating func partition() throws(Violation) {
        (isPartitioned, pinned) = (true, nil)
        for index in nodes.indices {
            nodes[index].side = random.nextIntBelow(2)
            if nodes[index].side == 1 { nodes[index].blocked = nodes[index].gate.backend }
        }
        trace.append("\(tick): partition \(nodes.map(\.side))")
        try changeBackend()
        try advance(random.nextIntBelow(100))
        for index in nodes.indices { (nodes[index].side, nodes[index].blocked) = (0, nil) }
        try advance(80)
        isPartitioned = false
    }

    // MARK: Promises

    private func require(_ condition: Bool, _ message: String) throws(Violation) {
        if !condition {
            throw Violation(message: "\(tick): \(message); sessions \(nodes.map { $0.sessions.sorted() })")
        }
    }

    private mutating func settle() throws(Violation) {
        try advance(120)
        guard let first = Self.backends.first(where: { states[$0] == .up }) else { return }
        let backend = failsBack ? first : nodes[0].gate.backend ?? ""
        try require(states[backend] == .up, "the active backend is not healthy")
        try require(nodes.allSatisfy { $0.sessions == [backend] }, "not all nodes serve")
        pinned = backend
    }

    private mutating func advance(_ ticks: Int) throws(Violation) {
        for _ in 0..<ticks {
            tick += 1
            let due = messages.filter { $0.due <= tick }
            messages = messages.filter { $0.due > tick }
            for index in nodes.indices where nodes[index].isRunning { step(index) }
            for message in due { deliver(message) }
            let used = Set(nodes.flatMap(\.sessions))
            try require(isPartitioned || used.count <= 1, "two backends have sessions")
            if let pinned { try require(used.isSubset(of: [pinned]), "the choice changed without a reason") }
        }
    }

    // MARK: Nodes and network

    private mutating func step(_ index: Int) {
        var node = nodes[index]
        // A starting node gets the whole member list, whereas the others learn of it later.
        let isStarting = node.members.isEmpty
        for other in nodes where other.isRunning && other.side == node.side {
            guard isStarting || (tick + index).isMultiple(of: 7) else { continue }
            node.members = node.members.filter { $0.key.name != other.id.name }
            node.members[other.id] = tick + 50
        }
        let others = node.members.filter { $0.value > tick && $0.key != node.id }.keys
        node.machine.setMembers(local: node.id, others: Set(others), now: now)
        for backend in Self.backends {
            if isStarting { node.states[backend] = .unchecked }
            guard random.nextIntBelow(4) == 0 || tick.isMultiple(of: 10) else { continue }
            node.states[backend] = node.blocked == backend ? .down : states[backend]
        }
        let votes = Self.backends.compactMap { name in node.states[name].map { ActiveReport.Vote(name, $0) } }
        var input = ActiveStateMachine.Input(pool: "db", votes: votes, failsBack: failsBack, drainTime: .seconds(2))
        input.stored = node.stored
        let kept = node.sessions.filter { $0 == node.gate.backend }
        if kept == node.sessions { input.onlyBackend = node.gate.backend }
        if node.gate.phase != .draining || random.nextIntBelow(20) == 0 { node.sessions = kept }
        let wall = 1_800_000_000_000 + node.skew + UInt64(100 * tick)
        for member in node.machine.step(node.hasPool ? [input] : [], now: now, unixMilliseconds: wall) {
            let bytes = BinaryPacker.encode(node.machine.report)
            messages.append(Message(due: tick + random.nextIntBelow(4), from: node.id, to: member, bytes: bytes))
        }
        node.stored = node.machine.pools["db"]?.choice ?? node.stored
        if node.isServing, node.gate.phase == .open, let backend = node.gate.backend, node.states[backend] == .up {
            node.sessions.insert(backend)
        }
        nodes[index] = node
    }

    private mutating func deliver(_ message: Message) {
        guard let sender = nodes.firstIndex(where: { $0.id == message.from && $0.isRunning }) else { return }
        let report = message.bytes.flatMap { BinaryPacker.decode(ActiveReport.self, in: $0) }
        let time = now
        if message.isResponse { return nodes[sender].machine.requestEnded(to: message.to, response: report, now: time) }
        let link = [message.from.name, message.to.name]
        let isLost = lossyLinks.remove(link) == nil && random.nextIntBelow(5) == 0
        if isLost { lossyLinks.insert(link) }
        var response = Message(due: tick + 10, from: message.from, to: message.to, isResponse: true)
        let receiver = nodes.firstIndex {
            $0.id.name == message.to.name && $0.isRunning && $0.side == nodes[sender].side
        }
        if let receiver, let report, !isLost || random.nextIntBelow(2) == 0 {
            nodes[receiver].machine.receive(report, now: time)
            if !isLost {
                response.due = tick + random.nextIntBelow(4)
                response.bytes = BinaryPacker.encode(nodes[receiver].machine.report)
            }
        }
        messages.append(response)
    }
}

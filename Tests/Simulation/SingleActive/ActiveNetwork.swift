import Base

@testable import Health

/// Runs `single_active` on several nodes, with a virtual network, clock, disk and data plane.
struct ActiveNetwork {
    struct Node {
        var id: ActiveReport.Member
        let host: String
        var machine: ActiveStateMachine
        var isRunning = true
        var isPaused = false
        var side = 0
        var skew: UInt64 = 0
        var stored: ActiveChoice?
        /// The pool's name, or nil if the node lacks the pool.
        var pool: String? = "db"
        var signature: UInt64 = 0
        var backends = servers.map { ActiveTarget(name: $0, server: $0) }
        var quorum: Int?
        /// Whether the pool has the default rule, rather than a quorum or `quorum: off`.
        var usesWitnesses = false
        var hasLeft = false
        var storedHosts: ActiveHosts?
        var storedWitnesses = SavedWitnesses()
        /// Whether the backends come from service discovery.
        var usesDiscovery = false
        var storedLeave = false
        /// The names of the members that gossip has not listed since the node's start.
        var unknown: Set<String> = []
        var checkers: [String: SimulatedChecker] = [:]
        /// The servers that the node cannot reach.
        var blocked: Set<String> = []
        /// The members that gossip lists, and the ticks until it gives up on each.
        var members: [ActiveReport.Member: Int] = [:]
        var states: [String: BackendState] = [:]
        var checks: [String: ActiveStateMachine.CheckCounts] = [:]
        /// The leases of the open sessions, by server.
        var sessions: [String: ActiveLease] = [:]
        /// Whether clients stay until the node closes their sessions.
        var hasLongSessions = false

        var status: ActiveStateMachine.Status { pool.flatMap { machine.pools[$0] } ?? ActiveStateMachine.Status() }
        var isAwake: Bool { isRunning && !isPaused }
    }

    private struct Message {
        var due: Int
        let request: ActiveStateMachine.Request
        var isResponse = false
        /// The response, or nil for a timeout.
        var response: ActiveReport?
    }

    static let servers = ["a", "b", "c"]
    var random: FastRandomGenerator
    var nodes: [Node]
    var states: [String: BackendState] = ["a": .up, "b": .up, "c": .up]
    /// The servers that respond to no node.
    var dead: Set<String> = []
    /// The timing of health checks, or nil if one check within a second finds a server's state.
    var checkTiming: SimulatedChecker.Timing?
    /// The ticks after which gossip declares a silent member dead.
    var gossipTimeout = 50
    /// Whether one in five requests or responses is lost.
    var isLossy = true
    var failsBack = false
    var drainTime = Duration.seconds(2)
    /// The pairs of nodes of which the first cannot connect to the second, although gossip shows both alive.
    var blockedLinks: Set<[Int]> = []
    /// The pairs of nodes of which the first gets no responses to requests that the second has handled.
    var deafLinks: Set<[Int]> = []
    private(set) var tick = 0
    /// The number of ticks in which sessions could write to different servers.
    private(set) var overlaps = 0
    private var messages: [Message] = []
    /// The links whose last request was lost, and whose next one is not, so that members still reach one another.
    private var lossyLinks: Set<[Int]> = []

    var now: Duration { .milliseconds(100 * tick) }

    /// Creates a node for each element of `hosts`.
    init(hosts: [Int], quorum: Int? = nil, seed: UInt64) {
        random = FastRandomGenerator(seed: seed)
        nodes = hosts.enumerated().map {
            Node(id: .init(name: "n\($0)", epoch: 0), host: "h\($1)", machine: .init(host: "h\($1)"), quorum: quorum)
        }
    }

    /// The servers to which each node can write, even if it is paused and resumes right now.
    var writers: [String] { nodes.map { $0.sessions.filter { $1.isValid(now: now) }.keys.sorted().joined() } }

    /// The servers that can receive writes from each node.
    var reachedWriters: [String] {
        zip(nodes, writers).map { node, servers in
            servers.filter { !node.blocked.contains("\($0)") && !dead.contains("\($0)") }
        }
    }

    /// Starts a node on a new host, with the settings of the last node and an empty disk.
    mutating func addHost() {
        let (last, host) = (nodes[nodes.count - 1], "h\(nodes.count)")
        var node = Node(id: .init(name: "n\(nodes.count)", epoch: UInt64(tick)), host: host, machine: .init(host: host))
        (node.quorum, node.usesWitnesses) = (last.quorum, last.usesWitnesses)
        nodes.append(node)
    }

    mutating func stop(_ index: Int) { (nodes[index].isRunning, nodes[index].sessions) = (false, [:]) }

    /// Stops nodes at the same time, and tells the others that they have left.
    mutating func leave(_ indices: [Int]) {
        for index in indices {
            stop(index)
            nodes[index].hasLeft = true
            if nodes[index].machine.hasOtherHosts { nodes[index].storedLeave = true }
        }
    }

    mutating func restart(_ index: Int) {
        var node = nodes[index]
        (node.id.epoch, node.machine) = (UInt64(tick), ActiveStateMachine(host: node.host))
        (node.isRunning, node.isPaused, node.members, node.sessions) = (true, false, [:], [:])
        (node.hasLeft, node.checkers) = (false, [:])
        nodes[index] = node
    }

    /// Restarts nodes whose gossip finds only the members on their own side, and which the other side does not notice.
    mutating func restartApart(_ indices: [Int]) {
        for index in indices {
            let far = nodes.indices.filter { nodes[$0].side != nodes[index].side }
            if nodes[index].hasLeft { for other in far { nodes[other].unknown.insert(nodes[index].id.name) } }
            restart(index)
            nodes[index].unknown = Set(nodes.map(\.id.name))
        }
    }

    /// Separates some nodes from the others, and from some servers.
    mutating func cutOff(_ indices: [Int], blocking servers: Set<String> = []) {
        for index in indices { (nodes[index].side, nodes[index].blocked) = (1, servers) }
    }

    mutating func heal() {
        (blockedLinks, deafLinks) = ([], [])
        for index in nodes.indices { (nodes[index].side, nodes[index].blocked, nodes[index].isPaused) = (0, [], false) }
    }

    /// Runs for some ticks of 100 ms, and returns the servers to which each node could write meanwhile.
    @discardableResult
    mutating func advance(_ ticks: Int) -> [String] {
        var used = nodes.map { _ in Set<Character>() }
        for _ in 0..<ticks {
            tick += 1
            let due = messages.filter { $0.due <= tick }
            messages = messages.filter { $0.due > tick }
            for index in nodes.indices where nodes[index].isAwake { step(index) }
            for message in due { deliver(message) }
            let writers = writers
            if Set(writers.joined()).count > 1 { overlaps += 1 }
            used = zip(used, writers).map { $0.union($1) }
        }
        return used.map { String($0.sorted()) }
    }

    private mutating func step(_ index: Int) {
        var node = nodes[index]
        // A starting node gets the whole member list, whereas the others learn of members one by one.
        let isStarting = node.members.isEmpty
        for (offset, other) in nodes.enumerated() where other.isAwake && other.side == node.side {
            guard isStarting || (tick + index + 3 * offset).isMultiple(of: 7) else { continue }
            node.members = node.members.filter { $0.key.name != other.id.name }
            node.members[other.id] = gossipTimeout
            node.unknown.remove(other.id.name)
        }
        node.members = node.members.mapValues { $0 - 1 }
        let listed = nodes.filter { !$0.hasLeft && !node.unknown.contains($0.id.name) }
        let hosts = Dictionary(uniqueKeysWithValues: listed.map { ($0.id.name, $0.host) })
        let others = node.members.filter { $0.value > 0 && $0.key != node.id && hosts[$0.key.name] != nil }.keys
        node.machine.setMembers(local: node.id, others: Set(others), hosts: hosts, now: now)
        if !nodes.contains(where: { $0.host == node.host && $0.isRunning && $0.machine.votingSince != nil }) {
            node.machine.votingSince = now
        }
        runChecks(&node, isStarting: isStarting)
        let input = sweep(&node)
        let wall = 1_800_000_000_000 + node.skew + UInt64(100 * tick)
        for request in node.machine.step(node.pool == nil ? [] : [input], now: now, unixMilliseconds: wall) {
            messages.append(Message(due: tick + random.nextIntBelow(4), request: request))
        }
        let status = node.status
        node.stored = [status.choice, node.stored].compactMap(\.self).max()
        if node.pool != nil { (node.storedHosts, node.storedLeave) = (status.hosts, status.isReturning) }
        if node.pool != nil { node.storedWitnesses = status.witnesses }
        if status.gate.phase == .open, let target = status.gate.target, input.votes.contains(.init(target, .up)) {
            node.sessions[target.server ?? ""] = status.gate.lease
        }
        nodes[index] = node
    }

    private mutating func runChecks(_ node: inout Node, isStarting: Bool) {
        for backend in node.backends {
            let server = backend.server ?? ""
            if isStarting { node.states[server] = .unchecked }
            let responds = !node.blocked.contains(server) && !dead.contains(server)
            var checker = node.checkers[server] ?? SimulatedChecker()
            defer { node.checkers[server] = checker }
            let isDue = node.status.dueChecks.contains(backend.name)
            guard let didRespond = checker.step(checkTiming, tick: tick, responds: responds, isDue: isDue, &random)
            else { continue }
            let result = didRespond ? states[server] : .down
            checker.failures = result == .down ? checker.failures + 1 : 0
            checker.latest = .init(endedAt: now, didRespond: didRespond)
            if result != .down || checker.failures >= checkTiming?.threshold ?? 1 || node.states[server] == .unchecked {
                node.states[server] = result
            }
            let (passes, failures) = node.checks[backend.name] ?? (0, 0)
            node.checks[backend.name] = result == .down ? (passes, failures + 1) : (passes + 1, failures)
        }
    }

    /// Closes the sessions that the gate forbids, and returns the node's input.
    private mutating func sweep(_ node: inout Node) -> ActiveStateMachine.Input {
        let votes = node.backends.compactMap { target in
            node.states[target.server ?? ""].map { ActiveReport.Vote(target, $0) }
        }
        var input = ActiveStateMachine.Input(
            pool: node.pool ?? "",
            votes: votes,
            failsBack: failsBack,
            drainTime: drainTime
        )
        (input.stored, input.checks, input.quorum, input.signature) = (
            node.stored, node.checks, node.quorum, node.signature
        )
        (input.storedHosts, input.hasLeft) = (node.storedHosts, node.storedLeave)
        input.storedWitnesses = node.storedWitnesses
        if node.usesDiscovery { input.discovered = Set(node.backends.map(\.name)) }
        if node.usesWitnesses {
            let servers = votes.map(\.target).filter { states[$0.server ?? ""] != .draining }
            input.witnesses = .init(
                checks: Dictionary(servers.map { ($0.name, node.checkers[$0.server ?? ""]?.latest) }) { $1 },
                interval: .milliseconds(100 * (checkTiming?.interval ?? 10)),
                timeout: .milliseconds(100 * (checkTiming?.timeout ?? 10))
            )
        }
        let gate = node.status.gate
        guard gate.target != nil else { return input }
        let kept = node.sessions.filter { $0.key == gate.target?.server && gate.phase != .fenced }
        if kept == node.sessions { input.onlyBackend = gate.target }
        if gate.phase != .draining || random.nextIntBelow(20) == 0 && !node.hasLongSessions { node.sessions = kept }
        return input
    }

    private mutating func deliver(_ message: Message) {
        func transmit(_ report: ActiveReport) -> ActiveReport {
            // Coding every report would take most of the time.
            guard tick.isMultiple(of: 8) else { return report }
            return BinaryPacker.decode(ActiveReport.self, in: BinaryPacker.encode(report)) ?? ActiveReport()
        }
        let (request, time) = (message.request, now)
        guard let sender = nodes.firstIndex(where: { $0.id == request.report.sender && $0.isRunning }),
            let receiver = nodes.firstIndex(where: { $0.id.name == request.member.name })
        else { return }
        if message.isResponse {
            if nodes[sender].isPaused { return messages.append(message) }
            return nodes[sender].machine.requestEnded(request, response: message.response, now: time)
        }
        let link = [sender, receiver]
        let isLost = isLossy && lossyLinks.remove(link) == nil && random.nextIntBelow(5) == 0
        if isLost { lossyLinks.insert(link) }
        var reply = Message(due: tick + 10, request: request, isResponse: true)
        let isConnected =
            nodes[receiver].isAwake && nodes[receiver].side == nodes[sender].side && !blockedLinks.contains(link)
        if isConnected, !isLost || random.nextIntBelow(2) == 0 {
            let response = nodes[receiver].machine.respond(to: transmit(request.report), now: time)
            if !isLost, !deafLinks.contains(link) {
                (reply.due, reply.response) = (tick + random.nextIntBelow(4), transmit(response))
            }
        }
        messages.append(reply)
    }
}

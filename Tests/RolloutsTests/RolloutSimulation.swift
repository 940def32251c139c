import Base
import Glibc
import Rollouts
import Testing

/// Simulates single-node hosts on a virtual clock, which receive traffic and sync their histories like
/// `RolloutService`.
struct RolloutSimulation {
    /// Each host's traffic and its outcomes under a good configuration.
    struct Traffic {
        /// Requests per second per host.
        var rate = 50.0
        /// The baseline failure rate.
        var failing = 0.002
        /// The probability that a third of a host's requests fail in a given second.
        var hiccups = 0.002
    }

    /// The harmful effect of a configuration on a host.
    enum Harm {
        /// The additional fraction of requests affected.
        case fails(Double), refuses(Double), slows(Double)
        case getsNoRequests
        case losesBackend
        /// Validation fails on this host.
        case isInvalid(host: String)
    }

    struct Node {
        var machine: RolloutStateMachine
        var status = RolloutNodeStatus()
        var isAlive = true
        /// The network partition.
        ///
        /// Only nodes on the same side can communicate.
        var side = 0
        /// The clock skew in milliseconds.
        var skew: UInt64
        /// The hashes of all revisions that the node has served.
        var servedHashes: Set<String> = []
    }

    /// The seeds to test, whose count is `APUS_SIMULATION_SEEDS` or the given default.
    static func seeds(_ usual: UInt64) -> ClosedRange<UInt64> {
        1...(getenv("APUS_SIMULATION_SEEDS").flatMap { UInt64(String(cString: $0)) } ?? usual)
    }

    var nodes: [String: Node] = [:]
    var traffic: Traffic
    /// Keyed by configuration hash.
    var harms: [String: Harm] = [:]
    var random: SeededGenerator
    private(set) var seconds: UInt64 = 0

    /// Creates hosts `a`, `b` and so on in the given zones, warmed up with a minute of traffic.
    init(zones: [String] = ["", "", ""], traffic: Traffic = Traffic(), seed: UInt64 = 1) {
        (self.traffic, random) = (traffic, SeededGenerator(seed: seed))
        for (name, zone) in zip("abcdefghijklmnop".map(String.init), zones) {
            let skew = UInt64.random(in: 0...7_200_000, using: &random)
            var node = Node(machine: RolloutStateMachine(host: name, history: RolloutHistory(), now: skew), skew: skew)
            (node.status.host, node.status.zone) = (name, zone)
            (node.status.isParticipating, node.status.isReady, node.status.hasListeners) = (true, true, true)
            for _ in 0..<60 { request(at: &node) }
            node.status.baseline = node.status.current
            nodes[name] = node
        }
    }

    var names: [String] { nodes.keys.sorted() }

    /// The hashes that live hosts serve.
    ///
    /// An empty string means the local file.
    var served: Set<String> {
        Set(
            nodes.values.filter { $0.isAlive && $0.status.isParticipating }.map { $0.status.servedRevision?.hash ?? "" }
        )
    }

    /// The first live node's current rollout.
    var current: Rollout? { names.compactMap { nodes[$0] }.first(where: \.isAlive)?.machine.history.current }

    func hosts(thatServed hash: String) -> [String] { names.filter { nodes[$0]?.servedHashes.contains(hash) == true } }

    private func reached(from name: String) -> [String] {
        names.filter { nodes[$0]?.isAlive == true && nodes[$0]?.side == nodes[name]?.side }
    }

    private func now(at name: String) -> UInt64 { seconds * 1_000 + (nodes[name]?.skew ?? 0) }

    /// Starts a rollout at a node.
    ///
    /// If `isAnnounced`, the other nodes learn of it immediately.
    mutating func begin(_ hash: String, at name: String = "a", watch: UInt64 = 60, isAnnounced: Bool = true) throws {
        var draft = Rollout()
        (draft.id, draft.revision.hash, draft.options.observationTime) = (random.next(), hash, watch * 1_000)
        draft.options.minRequests = min(500, Int(watch) * 10)
        let (statuses, now) = (ask(reached(from: name), by: name), now(at: name))
        try nodes[name]?.machine.begin(draft, statuses, now: now)
        if isAnnounced { _ = ask(reached(from: name), by: name) }
    }

    /// Restarts a node with its persisted history.
    mutating func restart(_ name: String) {
        guard var node = nodes[name] else { return }
        node.machine = RolloutStateMachine(host: name, history: node.machine.history, now: now(at: name))
        (node.isAlive, node.status.processNonce, node.status.validatedRolloutID) = (
            true, node.status.processNonce + 1, 0
        )
        node.status.current = NodeCondition()
        nodes[name] = node
    }

    /// Runs until the live nodes of each partition agree on a finished rollout and serve its result.
    mutating func settle(sourceLocation: SourceLocation = #_sourceLocation) {
        run(sourceLocation: sourceLocation) { stage in
            stage.names.allSatisfy { name in
                guard let node = stage.nodes[name], node.isAlive, node.status.isParticipating else { return true }
                return node.machine.runningRollout == nil && node.status.servedRevision == node.machine.desiredRevision
                    && stage.reached(from: name).allSatisfy { stage.nodes[$0]?.machine.history == node.machine.history }
            }
        }
    }

    /// Runs until a condition holds, and fails after one simulated hour.
    mutating func run(sourceLocation: SourceLocation = #_sourceLocation, until isOver: (Self) -> Bool) {
        for _ in 0..<3_600 {
            if isOver(self) { return }
            tick()
        }
        Issue.record("it comes to no end", sourceLocation: sourceLocation)
    }

    mutating func tick() {
        seconds += 1
        for name in names {
            guard var node = nodes[name], node.isAlive else { continue }
            request(at: &node)
            if node.status.isParticipating { follow(&node) }
            nodes[name] = node
        }
        for name in names.shuffled(using: &random) where nodes[name]?.isAlive == true { exchange(at: name) }
    }

    private func follow(_ node: inout Node) {
        node.status.servedRevision = node.machine.desiredRevision
        if let hash = node.machine.desiredRevision?.hash { node.servedHashes.insert(hash) }
        guard let running = node.machine.runningRollout, running.startedStepCount == 0 else { return }
        (node.status.validatedRolloutID, node.status.errors) = (running.id, [])
        if case .isInvalid(node.status.host) = harms[running.revision.hash] {
            node.status.errors = ["site.yaml:3: error"]
        }
    }

    private mutating func exchange(at name: String) {
        let (all, now) = (reached(from: name), now(at: name))
        let living = Dictionary(uniqueKeysWithValues: all.map { ($0, $0) })
        guard nodes[name]?.machine.shouldLead(as: name, among: living, now: now) == true else {
            nodes[name]?.machine.becomeFollower()
            if seconds.isMultiple(of: 3), let other = all.randomElement(using: &random) { _ = ask([other], by: name) }
            return
        }
        let statuses = ask(all, by: name, isLeading: true)
        nodes[name]?.machine.advance(statuses, living: living, now: now, clock: now)
    }

    private mutating func ask(_ others: [String], by name: String, isLeading: Bool = false) -> [String:
        RolloutNodeStatus]
    {
        var statuses = [name: nodes[name]?.status]
        for other in others where other != name {
            guard let own = nodes[name]?.machine.history, let theirs = nodes[other]?.machine.history else { continue }
            let times = (own: now(at: name), other: now(at: other))
            nodes[other]?.machine.merge(own, isLeading: isLeading && name < other, now: times.other)
            nodes[name]?.machine.merge(theirs, now: times.own)
            statuses[other] = nodes[other]?.status
        }
        return statuses.compactMapValues(\.self)
    }

    mutating func draw(below limit: Int) -> Int { Int.random(in: 0..<limit, using: &random) }

    /// Simulates one second of requests.
    private mutating func request(at node: inout Node) {
        var (rate, failing, refused, slow) = (traffic.rate, traffic.failing, 0.01, 0.02)
        node.status.current.backendsDown = 0
        switch harms[node.status.servedRevision?.hash ?? ""] {
        case .fails(let share): failing += share
        case .refuses(let share): refused += share
        case .slows(let share): slow += share
        case .getsNoRequests: rate = 0
        case .losesBackend: node.status.current.backendsDown = 1
        case .isInvalid, nil: break
        }
        if Double.random(in: 0..<1, using: &random) < traffic.hiccups { failing += 0.33 }
        let (failures, rejections) = (poisson(rate * failing), poisson(rate * refused))
        let (late, quick) = (poisson(rate * slow), poisson(rate * max(0, 1 - failing - refused - slow)))
        node.status.current.outcomes.requests += failures + rejections + late + quick
        node.status.current.outcomes.failures += failures
        node.status.current.outcomes.rejections += rejections
        node.status.current.outcomes.durations[1] += failures + rejections + quick
        node.status.current.outcomes.durations[node.status.current.outcomes.durations.count - 3] += late
    }

    /// Draws a Poisson sample by inverse transform, for means up to a few hundred.
    private mutating func poisson(_ mean: Double) -> Int {
        var (count, chance, rest) = (0, exp(-mean), Double.random(in: 0..<1, using: &random))
        while rest > chance, chance > 0 {
            (rest, count) = (rest - chance, count + 1)
            chance *= mean / Double(count)
        }
        return count
    }
}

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
        var standing = RolloutNodeStatus()
        var isAlive = true
        /// The network partition.
        ///
        /// Only nodes on the same side can communicate.
        var side = 0
        /// The clock skew in milliseconds.
        var skew: UInt64
        /// The hashes of all revisions that the node has served.
        var history: Set<String> = []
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
            var node = Node(machine: RolloutStateMachine(host: name, book: RolloutHistory(), now: skew), skew: skew)
            (node.standing.host, node.standing.zone) = (name, zone)
            (node.standing.takesPart, node.standing.isReady, node.standing.listens) = (true, true, true)
            for _ in 0..<60 { request(at: &node) }
            node.standing.before = node.standing.now
            nodes[name] = node
        }
    }

    var names: [String] { nodes.keys.sorted() }

    /// The hashes that live hosts serve.
    ///
    /// An empty string means the local file.
    var served: Set<String> {
        Set(nodes.values.filter { $0.isAlive && $0.standing.takesPart }.map { $0.standing.serves?.hash ?? "" })
    }

    /// The first live node's current rollout.
    var current: Rollout? { names.compactMap { nodes[$0] }.first(where: \.isAlive)?.machine.book.current }

    func hosts(thatServed hash: String) -> [String] { names.filter { nodes[$0]?.history.contains(hash) == true } }

    private func reached(from name: String) -> [String] {
        names.filter { nodes[$0]?.isAlive == true && nodes[$0]?.side == nodes[name]?.side }
    }

    private func now(at name: String) -> UInt64 { seconds * 1_000 + (nodes[name]?.skew ?? 0) }

    /// Starts a rollout at a node.
    ///
    /// If `isAnnounced`, the other nodes learn of it immediately.
    mutating func begin(_ hash: String, at name: String = "a", watch: UInt64 = 60, isAnnounced: Bool = true) throws {
        var draft = Rollout()
        (draft.id, draft.edition.hash, draft.wish.watch) = (random.next(), hash, watch * 1_000)
        draft.wish.requests = min(500, Int(watch) * 10)
        let (standings, now) = (ask(reached(from: name), by: name), now(at: name))
        try nodes[name]?.machine.begin(draft, standings, now: now)
        if isAnnounced { _ = ask(reached(from: name), by: name) }
    }

    /// Restarts a node with its persisted history.
    mutating func restart(_ name: String) {
        guard var node = nodes[name] else { return }
        node.machine = RolloutStateMachine(host: name, book: node.machine.book, now: now(at: name))
        (node.isAlive, node.standing.life, node.standing.checked) = (true, node.standing.life + 1, 0)
        node.standing.now = NodeCondition()
        nodes[name] = node
    }

    /// Runs until the live nodes of each partition agree on a finished rollout and serve its result.
    mutating func settle(sourceLocation: SourceLocation = #_sourceLocation) {
        run(sourceLocation: sourceLocation) { stage in
            stage.names.allSatisfy { name in
                guard let node = stage.nodes[name], node.isAlive, node.standing.takesPart else { return true }
                return node.machine.running == nil && node.standing.serves == node.machine.wanted
                    && stage.reached(from: name).allSatisfy { stage.nodes[$0]?.machine.book == node.machine.book }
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
            if node.standing.takesPart { follow(&node) }
            nodes[name] = node
        }
        for name in names.shuffled(using: &random) where nodes[name]?.isAlive == true { exchange(at: name) }
    }

    private func follow(_ node: inout Node) {
        node.standing.serves = node.machine.wanted
        if let hash = node.machine.wanted?.hash { node.history.insert(hash) }
        guard let running = node.machine.running, running.step == 0 else { return }
        (node.standing.checked, node.standing.errors) = (running.id, [])
        if case .isInvalid(node.standing.host) = harms[running.edition.hash] {
            node.standing.errors = ["site.yaml:3: error"]
        }
    }

    private mutating func exchange(at name: String) {
        let (all, now) = (reached(from: name), now(at: name))
        let living = Dictionary(uniqueKeysWithValues: all.map { ($0, $0) })
        guard nodes[name]?.machine.leads(as: name, among: living, now: now) == true else {
            nodes[name]?.machine.follow()
            if seconds.isMultiple(of: 3), let other = all.randomElement(using: &random) { _ = ask([other], by: name) }
            return
        }
        let standings = ask(all, by: name, isLeading: true)
        nodes[name]?.machine.lead(standings, living: living, now: now, clock: now)
    }

    private mutating func ask(_ others: [String], by name: String, isLeading: Bool = false) -> [String: RolloutNodeStatus] {
        var standings = [name: nodes[name]?.standing]
        for other in others where other != name {
            guard let own = nodes[name]?.machine.book, let theirs = nodes[other]?.machine.book else { continue }
            let times = (own: now(at: name), other: now(at: other))
            nodes[other]?.machine.hear(own, isLeading: isLeading && name < other, now: times.other)
            nodes[name]?.machine.hear(theirs, now: times.own)
            standings[other] = nodes[other]?.standing
        }
        return standings.compactMapValues(\.self)
    }

    mutating func draw(below limit: Int) -> Int { Int.random(in: 0..<limit, using: &random) }

    /// Simulates one second of requests.
    private mutating func request(at node: inout Node) {
        var (rate, failing, refused, slow) = (traffic.rate, traffic.failing, 0.01, 0.02)
        node.standing.now.backendsDown = 0
        switch harms[node.standing.serves?.hash ?? ""] {
        case .fails(let share): failing += share
        case .refuses(let share): refused += share
        case .slows(let share): slow += share
        case .getsNoRequests: rate = 0
        case .losesBackend: node.standing.now.backendsDown = 1
        case .isInvalid, nil: break
        }
        if Double.random(in: 0..<1, using: &random) < traffic.hiccups { failing += 0.33 }
        let (failures, refusals) = (poisson(rate * failing), poisson(rate * refused))
        let (late, quick) = (poisson(rate * slow), poisson(rate * max(0, 1 - failing - refused - slow)))
        node.standing.now.outcomes.requests += failures + refusals + late + quick
        node.standing.now.outcomes.failures += failures
        node.standing.now.outcomes.refusals += refusals
        node.standing.now.outcomes.durations[1] += failures + refusals + quick
        node.standing.now.outcomes.durations[node.standing.now.outcomes.durations.count - 3] += late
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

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
        case redirects
        /// Validation crashes the node.
        case exhaustsMemory
        /// Validation fails on this host.
        case isInvalid(host: String)
    }

    struct Node {
        var machine: RolloutStateMachine
        var status = RolloutNodeStatus()
        var isAlive = true
        var isStarting = false
        /// Whether the node announced its departure, and was ready until then.
        var hasLeft = false
        var disk = RolloutCheckpoint()
        var isDiskFull = false
        /// The network partition.
        ///
        /// Only nodes on the same side can communicate.
        var side = 0
        /// The clock skew in milliseconds.
        var skew: UInt64
        /// When the process started, by its own clock.
        var startedAt: UInt64 = 0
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
    /// The probability of a crash before or after each write, and of losing each response.
    var faultRate = 0.0
    /// The hosts that each configuration has crashed, by hash.
    private(set) var crashedHosts: [String: Set<String>] = [:]
    var random: SeededRandomGenerator
    private(set) var seconds: UInt64 = 0

    /// Creates hosts `a`, `b` and so on in the given zones, warmed up with a minute of traffic.
    init(zones: [String] = ["", "", ""], traffic: Traffic = Traffic(), seed: UInt64 = 1) {
        (self.traffic, random) = (traffic, SeededRandomGenerator(seed: seed))
        for (name, zone) in zip("abcdefghijklmnop".map(String.init), zones) {
            let skew = UInt64.random(in: 0...7_200_000, using: &random)
            var node = Node(machine: RolloutStateMachine(host: name, history: RolloutHistory(), now: skew), skew: skew)
            (node.status.host, node.status.zone) = (name, zone)
            (node.status.hasRolloutsEnabled, node.status.isReady, node.status.hasListeners) = (true, true, true)
            for _ in 0..<60 { request(at: &node) }
            node.status.baselineMetrics = node.status.currentMetrics
            nodes[name] = node
        }
    }

    var names: [String] { nodes.keys.sorted() }

    /// The hashes that live hosts serve.
    ///
    /// An empty string means the local file.
    var served: Set<String> {
        Set(
            nodes.values.filter { $0.isAlive && $0.status.hasRolloutsEnabled }.map {
                $0.status.servedRevision?.bundleHash ?? ""
            }
        )
    }

    /// The first live node's current rollout.
    var current: Rollout? { names.compactMap { nodes[$0] }.first(where: \.isAlive)?.machine.history.latestAttempt }

    func hosts(thatServed hash: String) -> [String] { names.filter { nodes[$0]?.servedHashes.contains(hash) == true } }

    private func reached(from name: String) -> [String] {
        names.filter { nodes[$0]?.isAlive == true && nodes[$0]?.side == nodes[name]?.side }
    }

    private func now(at name: String) -> UInt64 { seconds * 1_000 + (nodes[name]?.skew ?? 0) }

    /// Starts a rollout at a node.
    ///
    /// If `isAnnounced`, the other nodes learn of it immediately.
    mutating func begin(
        _ hash: String,
        at name: String = "a",
        watch: UInt64 = 60,
        flags: Rollout.Flags = [],
        without: Set<String> = [],
        isAnnounced: Bool = true
    ) throws {
        var draft = makeDraft(at: name)
        (draft.revision.bundleHash, draft.options.observationMilliseconds) = (hash, watch * 1_000)
        draft.options.minCanaryRequests = traffic.rate == 0 ? 0 : min(500, Int(watch) * 10)
        let (statuses, now) = (sync(name), now(at: name))
        try nodes[name]?.machine.beginRollout(draft, statuses, flags: flags, omittedHosts: without, now: now)
        if isAnnounced { sync(name) }
    }

    /// Rolls out each configuration in turn without observation, until the rollout has ended.
    mutating func rollOut(_ hashes: String..., at name: String = "a") throws {
        for hash in hashes {
            try begin(hash, at: name, watch: 0)
            settle()
        }
    }

    /// Runs `apus rollout back` at a node, and returns whether anything changed.
    @discardableResult
    mutating func rollBack(to number: Int? = nil, at name: String = "a") throws -> Bool {
        let (draft, statuses, now) = (makeDraft(at: name), sync(name), now(at: name))
        defer { sync(name) }
        return try nodes[name]?.machine.rollBack(toRevision: number, draft, statuses, now: now) == true
    }

    private mutating func makeDraft(at name: String) -> Rollout {
        var draft = Rollout()
        (draft.id, draft.originNode, draft.times.began) = (random.next(), name, now(at: name))
        (draft.options.observationMilliseconds, draft.options.minCanaryRequests) = (0, 0)
        return draft
    }

    @discardableResult
    mutating func sync(_ name: String) -> [String: RolloutNodeStatus] { query(reached(from: name), by: name) }

    /// Restarts a node from its disk.
    mutating func restart(_ name: String) {
        guard var node = nodes[name] else { return }
        let stored = RolloutCheckpoint(encodedFile: node.disk.encodedFile) ?? RolloutCheckpoint()
        node.machine = RolloutStateMachine(host: name, history: stored.history, now: now(at: name))
        (node.isAlive, node.isStarting, node.status.servedRevision) = (true, true, stored.revisionsToTryAtStartup.first)
        (node.status.processNonce, node.status.lastCheckedRolloutID) = (node.status.processNonce + 1, 0)
        (node.status.currentMetrics, node.startedAt) = (CanaryHealthMetrics(), now(at: name))
        nodes[name] = node
    }

    /// Runs until the live nodes of each partition agree on a finished rollout and serve its result.
    mutating func settle(sourceLocation: SourceLocation = #_sourceLocation) {
        run(sourceLocation: sourceLocation) { stage in
            stage.names.allSatisfy { name in
                guard let node = stage.nodes[name], node.isAlive, node.status.hasRolloutsEnabled else { return true }
                return !node.isStarting && node.machine.runningRollout == nil
                    && node.status.servedRevision == node.machine.desiredRevision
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
            if node.status.hasRolloutsEnabled { follow(&node) }
            nodes[name] = node
        }
        for name in names.shuffled(using: &random) where nodes[name]?.isAlive == true { exchange(at: name) }
    }

    private mutating func drawFault() -> Bool { faultRate > 0 && Double.random(in: 0..<1, using: &random) < faultRate }

    /// Writes the checkpoint, and returns whether the node is still alive.
    private mutating func save(_ node: inout Node) -> Bool {
        var next = node.disk
        next.update(node.machine.history, serving: node.status.servedRevision)
        guard next != node.disk, !node.isDiskFull else { return true }
        if !drawFault() { node.disk = next }
        node.isAlive = node.disk == next && !drawFault()
        return node.isAlive
    }

    /// Saves, applies and validates in the same order as `RolloutAgent`.
    private mutating func follow(_ node: inout Node) {
        guard save(&node) else { return }
        node.status.servedRevision = node.machine.desiredRevision
        if let hash = node.status.servedRevision?.bundleHash { node.servedHashes.insert(hash) }
        guard save(&node), let running = node.machine.rolloutToValidate, node.status.lastCheckedRolloutID != running.id
        else { return }
        (node.status.lastCheckedRolloutID, node.status.errors) = (running.id, [])
        if case .exhaustsMemory = harms[running.revision.bundleHash] {
            crashedHosts[running.revision.bundleHash, default: []].insert(node.status.host)
            node.isAlive = false
        }
        if node.isDiskFull { node.status.errors = ["error: the disk is full"] }
        if case .isInvalid(node.status.host) = harms[running.revision.bundleHash] {
            node.status.errors = ["site.yaml:3: error"]
        }
    }

    private mutating func exchange(at name: String) {
        let (all, now) = (reached(from: name), now(at: name))
        if nodes[name]?.isStarting == true {
            sync(name)
            nodes[name]?.machine.abandonInterruptedRollout(liveHosts: Set(all), unixMilliseconds: now)
            nodes[name]?.isStarting = false
        }
        let living = Dictionary(uniqueKeysWithValues: all.map { ($0, $0) })
        guard nodes[name]?.machine.shouldLeadRollout(asNode: name, among: living, now: now) == true else {
            nodes[name]?.machine.becomeFollower()
            if seconds.isMultiple(of: 3), let other = all.randomElement(using: &random) { _ = query([other], by: name) }
            return
        }
        let statuses = query(all, by: name, isLeading: true)
        let departed = nodes.filter { $0.value.hasLeft && !$0.value.isAlive }.mapValues(\.status.host)
        nodes[name]?.machine.advanceRollout(
            statuses,
            hostsByLiveNode: living,
            hostsByDepartedNode: departed,
            now: now,
            unixMilliseconds: now
        )
    }

    private mutating func query(_ others: [String], by name: String, isLeading: Bool = false) -> [String:
        RolloutNodeStatus]
    {
        var statuses = [name: nodes[name]?.status]
        for other in others where other != name {
            guard let own = nodes[name]?.machine.history, let theirs = nodes[other]?.machine.history else { continue }
            let times = (own: now(at: name), other: now(at: other))
            nodes[other]?.machine.tryMergeHistory(own, isFromLeader: isLeading && name < other, now: times.other)
            let validated = nodes[name]?.machine.validatedStepCount ?? 0
            nodes[other]?.machine.recordValidation(ofRollout: own.latestAttempt?.id, stepCount: validated)
            if drawFault() { continue }
            if nodes[name]?.machine.tryMergeHistory(theirs, now: times.own) == false { vote(at: name) }
            statuses[other] = nodes[other]?.status
        }
        return statuses.compactMapValues(\.self)
    }

    private mutating func vote(at name: String) {
        guard let node = nodes[name] else { return }
        let members = reached(from: name).filter { $0 != name }.compactMap { nodes[$0] }.map {
            HistoryVote(
                host: $0.status.host,
                history: $0.machine.history,
                isReady: !$0.isStarting,
                startedAt: $0.startedAt
            )
        }
        nodes[name]?.machine.adoptMostCommonHistory(
            among: members,
            unresponsiveHostCount: 0,
            isReady: !node.isStarting,
            startedAt: node.startedAt
        )
    }

    mutating func draw(below limit: Int) -> Int { Int.random(in: 0..<limit, using: &random) }

    /// Simulates one second of requests.
    private mutating func request(at node: inout Node) {
        guard traffic.rate > 0, !node.hasLeft else { return }
        var (rate, failing, refused, slow) = (traffic.rate, traffic.failing, 0.01, 0.02)
        node.status.currentMetrics.backendsDown = 0
        node.status.currentMetrics.neededBackendsDown = 0
        switch harms[node.status.servedRevision?.bundleHash ?? ""] {
        case .fails(let share): failing += share
        case .refuses(let share): refused += share
        case .slows(let share): slow += share
        case .getsNoRequests: rate = 0
        case .losesBackend:
            (node.status.currentMetrics.backendsDown, node.status.currentMetrics.neededBackendsDown) = (1, 1)
        case .redirects: node.status.currentMetrics.outcomes.redirects += Int(rate)
        case .isInvalid, .exhaustsMemory, nil: break
        }
        if Double.random(in: 0..<1, using: &random) < traffic.hiccups { failing += 0.33 }
        let (failures, rejections) = (poisson(rate * failing), poisson(rate * refused))
        let (late, quick) = (poisson(rate * slow), poisson(rate * max(0, 1 - failing - refused - slow)))
        node.status.currentMetrics.outcomes.requests += failures + rejections + late + quick
        node.status.currentMetrics.outcomes.responses = node.status.currentMetrics.outcomes.requests
        node.status.currentMetrics.outcomes.failures += failures
        node.status.currentMetrics.outcomes.clientErrors += rejections
        node.status.currentMetrics.outcomes.headBucketCounts[1] += failures + rejections + quick
        node.status.currentMetrics.outcomes.headBucketCounts[
            node.status.currentMetrics.outcomes.headBucketCounts.count - 3
        ] += late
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

import Balancing
import Base
import ClusterLimits
import Gossip

/// Runs the limit protocol on a virtual network that loses, duplicates and reorders packets.
final class LimitSimulation {
    struct Admission {
        let request: LimitedNode.Request
        let time: Double
        /// The backend's requests from all nodes, including this one.
        let inFlight: Int
        /// Whether a fault was in effect, or had just ended.
        let isDuringFault: Bool
        let node: Int

        var wait: Double { time - request.arrival }
    }

    static let trafficStart = 1.0
    private static let faultStart = 3.0
    /// The time that gossip needs to declare a member dead.
    private static let detectionTime = 2.5

    private(set) var nodes: [LimitedNode]
    private(set) var admissions: [Admission] = []
    private(set) var urgentCount = 0
    private(set) var fallbacks: Set<InexactConnectionLimitReason> = []
    private let scenario: LimitScenario
    private var random: FastRandomGenerator
    /// Draws the stalls and the node of each request, which must not depend on the number of packets.
    private var schedule: FastRandomGenerator
    private let clock = SimulatedClock()
    private var now: Double { clock.now }
    private var isBlocked: (_ from: Int, _ to: Int) -> Bool = { _, _ in false }
    private var faultPeriod = 0.0..<0.0

    /// Runs the scenario until its queues have had time to empty.
    init(_ scenario: LimitScenario, drainTime: Double = 10) {
        (self.scenario, random) = (scenario, FastRandomGenerator(seed: scenario.seed))
        schedule = FastRandomGenerator(seed: scenario.seed &+ 1 << 32)
        nodes = (0..<scenario.nodes).map { LimitedNode(index: $0, epoch: 1_000 + UInt64($0), scenario: scenario) }
        if scenario.isIndependent { isBlocked = { $0 != $1 } }
        if let index = scenario.throttledNode {
            after(scenario.stalls.start) { self.throttle(self.nodes[index], count: scenario.stalls.count) }
        }
        for node in nodes { start(node) }
        // The arrivals have their own generator, so that they are the same for any number of nodes.
        var (traffic, time) = (FastRandomGenerator(seed: ~scenario.seed), Self.trafficStart)
        while time < scenario.duration {
            let request = LimitedNode.Request(
                arrival: time,
                duration: scenario.requestDuration * (0.5 + traffic.unit()),
                isRetry: traffic.unit() < scenario.retryShare,
                isUrgent: scenario.urgentShare > 0 && traffic.unit() < scenario.urgentShare
            )
            if request.isUrgent { urgentCount += 1 }
            after(time) { self.arrive(request) }
            time += traffic.exponential(
                mean: scenario.requestDuration / scenario.load / Double(scenario.backends * scenario.limit)
            )
        }
        if let fault = scenario.fault { after(Self.faultStart) { self.inject(fault) } }
        clock.run(for: scenario.duration + drainTime)
    }

    /// Sends one node more endless requests than there are slots, and returns how many it admits.
    func fillAllSlots(at index: Int? = nil, within time: Double = 0.5) -> Int {
        let (node, count) = (nodes[index ?? nodes.count - 1], scenario.backends * scenario.limit + 1)
        node.queue += repeatElement(.init(arrival: now, duration: 1e6, isRetry: false), count: count)
        step(node)
        clock.run(for: time)
        return count - node.queue.count
    }

    /// Releases the pending events, which retain the simulation.
    func stop() { clock.stop() }

    private func after(_ delay: Double, _ action: @escaping () -> Void) { clock.after(delay, action) }

    /// Runs an action on a node as soon as the node is not paused.
    private func after(_ delay: Double, on node: LimitedNode, _ action: @escaping () -> Void) {
        after(delay) { [self] in
            guard node.isRunning else { return }
            guard now >= node.pausedUntil else { return after(node.pausedUntil - now + 1e-6, on: node, action) }
            action()
            step(node)
        }
    }

    private func arrive(_ request: LimitedNode.Request) {
        var accepting = nodes.filter {
            $0.isRunning && $0.isAccepting && $0.index != scenario.idleNode
                && (now >= $0.pausedUntil || $0.index == scenario.throttledNode)
        }
        if scenario.isUrgentTrafficApart { accepting.removeAll { ($0 === nodes.last) != request.isUrgent } }
        let node = accepting[
            schedule.unit() < scenario.skew || now < scenario.headStart
                ? accepting.count - 1 : schedule.nextIntBelow(accepting.count)
        ]
        node.enqueue(request)
        if now >= node.pausedUntil { step(node) } else { after(0, on: node) {} }
    }

    private func step(_ node: LimitedNode) {
        node.machine.sendHeartbeatsIfDue(now: node.clock(now))
        var output: ConnectionLimitStateMachine.Output
        repeat {
            while let (request, backend) = node.admit(now: now) {
                let inFlight = nodes.reduce(0) { $0 + ($1.isRunning ? $1.limits[backend].slots.inUse : 0) }
                admissions.append(
                    Admission(
                        request: request,
                        time: now,
                        inFlight: inFlight,
                        isDuringFault: faultPeriod.contains(now),
                        node: node.index
                    )
                )
                after(request.duration, on: node) { node.limits[backend].slots.release() }
            }
            node.publishDemand(now: now)
            output = node.machine.takeOutput(now: node.clock(now))
            for (message, recipient) in output.packets { send(message.payload, from: node, to: recipient) }
        } while !output.changedLimitKeys.isEmpty
        if let fallback = node.machine.approximateLimitReason { fallbacks.insert(fallback) }
        let due = now + Double(node.machine.nextSendDeadline - node.clock(now)) / 1e6 + 2e-6
        guard due < node.timerAt - 1e-5 || node.timerAt <= now + 1e-9 else { return }
        node.timerAt = due
        after(due - now, on: node) {}
    }

    private func send(_ payload: [UInt8], from sender: LimitedNode, to recipient: MemberIdentity) {
        sender.packetCount += 1
        guard let node = Int(recipient.name).map({ nodes[$0] }), !isBlocked(sender.index, node.index) else { return }
        let last = nodes.count - 1
        if scenario.hasBrokenLink, now > 0.1, sender.index == last { return }
        let detour = sender.index == last || node.index == last ? (scenario.farRoundTrip ?? 0) / 2 : 0
        for copy in 0..<2 where (random.unit() < scenario.loss) == (copy == 1) {
            let delay = detour + scenario.roundTrip * (0.25 + random.unit() / 2) + Double(copy) * random.unit() / 5
            after(delay, on: node) { [self] in
                switch DataPlanePeerMessage(payload: payload) {
                case .claims(let message): node.machine.receive(message, from: sender.identity, now: node.clock(now))
                case .grants(let message): node.machine.receive(message, from: sender.identity, now: node.clock(now))
                default: preconditionFailure("the machine sent an unreadable packet")
                }
            }
        }
    }

    // MARK: Gossip

    private func start(_ node: LimitedNode) {
        node.machine.context.reportedUsage = { [unowned node, unowned clock] key, member in
            guard let report = Int(member.name).flatMap({ node.reports[$0] }), clock.now - report.at < 0.8 else {
                return nil
            }
            return ReportedUsage(inFlight: report.counts[Int(key) % 1_000], isSaturated: report.isSaturated)
        }
        setMembers(of: node)
        // With odd seeds, the hosts' clocks are synchronized, so their reports are aligned.
        let phase = random.unit() / 10
        let delay = scenario.seed.isMultiple(of: 2) ? phase : (now * 10).rounded(.up) / 10 - now + phase / 50
        after(max(0, delay), on: node) { self.reportLoad(of: node) }
    }

    private func reportLoad(of node: LimitedNode) {
        guard scenario.nodes <= 8 else { return }
        let counts = node.counts
        for (backend, count) in counts.enumerated() { node.shares[backend].recordInFlightCountSentToPeers(count) }
        for peer in nodes where peer !== node && !isBlocked(node.index, peer.index) && random.unit() >= scenario.loss {
            let report = (now, counts, now < node.saturatedUntil)
            let isFar = max(node.index, peer.index) == nodes.count - 1
            after(isFar ? (scenario.farRoundTrip ?? 0) / 2 : 0) { peer.reports[node.index] = report }
        }
        after(0.1, on: node) { self.reportLoad(of: node) }
    }

    private func setMembers(of node: LimitedNode) {
        node.members = nodes.filter {
            $0 === node || $0.isRunning && now >= $0.pausedUntil && !isBlocked($0.index, node.index)
        }.map(\.identity)
        node.machine.setMembers(
            node.members,
            local: node.identity,
            now: node.clock(now)
        )
    }

    /// Tells each node the current members, at a different time.
    private func spreadMembership() {
        for node in nodes { after(random.unit() / 10, on: node) { self.setMembers(of: node) } }
    }

    // MARK: Faults

    private func throttle(_ node: LimitedNode, count: Int) {
        guard count > 0 else { return }
        func vary(_ time: Double) -> Double { time * (1 + scenario.stalls.jitter * (2 * schedule.unit() - 1)) }
        node.pausedUntil = now + vary(scenario.stalls.stopped)
        after(node.pausedUntil - now + vary(scenario.stalls.running)) { self.throttle(node, count: count - 1) }
    }

    private func inject(_ fault: LimitScenario.Fault) {
        let faulty = scenario.faultyNode
        switch fault {
        case .rollingRestart: return restartGracefully(0)
        case .crash: nodes[faulty].isRunning = false
        case .pause: nodes[faulty].pausedUntil = now + scenario.faultDuration
        case .partition: isBlocked = { ($0 % 3 == faulty) != ($1 % 3 == faulty) }
        case .oneWayLoss: isBlocked = { from, _ in from == faulty }
        }
        // A fault that is shorter than the timeout must not affect exactness.
        if scenario.faultDuration > 0.5 { faultPeriod = now..<now + scenario.faultDuration + 0.8 }
        if scenario.faultDuration > Self.detectionTime { after(Self.detectionTime) { self.spreadMembership() } }
        after(scenario.faultDuration + 1e-3) { [self] in
            isBlocked = { _, _ in false }
            if fault == .crash { replace(faulty) } else { spreadMembership() }
        }
    }

    private func restartGracefully(_ index: Int) {
        guard now < scenario.duration else { return }
        let node = nodes[index]
        node.isAccepting = false
        guard node.queue.isEmpty, node.counts.allSatisfy({ $0 == 0 }) else {
            return after(0.05) { self.restartGracefully(index) }
        }
        node.isRunning = false
        spreadMembership()
        after(random.unit() / 3) { [self] in
            replace(index)
            for peer in nodes {
                peer.limits = peer.limits.map {
                    peer.machine.setLimit(maxConnections: $0.maxConnections, key: $0.limitKey, slots: $0.slots)
                }
            }
            after(0.3) { self.restartGracefully((index + 1) % self.nodes.count) }
        }
    }

    private func replace(_ index: Int) {
        // A node whose wall clock is behind looks like the oldest member, and becomes the coordinator.
        let epoch = random.nextIntBelow(4) == 0 ? UInt64(1_000 - now * 50) : UInt64(now * 1_000)
        nodes[index] = LimitedNode(index: index, epoch: epoch, scenario: scenario)
        start(nodes[index])
        spreadMembership()
    }
}

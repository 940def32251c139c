import Base
package import Gossip

/// Runs several gossip state machines on a virtual clock and network.
package struct GossipTestNetwork {
    private struct ScheduledAction {
        var at: Duration
        var order: Int
        var node: Int
        var action: Action
    }

    private enum Action {
        case event(GossipEvent)
        case wake(Int)
        case load
        case request([UInt8], from: Int, id: UInt64)
    }

    /// One state machine and its recorded output.
    package struct Node {
        package var machine: GossipStateMachine
        package var identity: MemberIdentity
        /// The node's source address.
        package var address: PeerAddress
        /// The most recently published cluster view.
        package var view: ClusterView?
        /// The in-flight request counts received, by member.
        package var loads: [MemberIdentity: [BackendKey: UInt32]] = [:]
        /// The backend health reports received, by member.
        package var healthReports: [MemberIdentity: [BackendKey: HealthReport]] = [:]
        /// Whether the node is running.
        package var isUp = true
        /// The node processes nothing until this time.
        package var pausedUntil = Duration.zero
        /// Whether the node has reported joining.
        package var isJoined = false
        /// The load that the node reports.
        package var report = LoadReport()
        /// All notes that the node emitted.
        package var notes: [GossipLogEvent] = []
        /// The node's lifecycle effects, in order.
        package var effects: [GossipEffect] = []
        /// The most recently persisted overrides.
        package var persistedOverrides: [BackendOverride] = []
        /// The added backends in the latest view.
        package var additions: [BackendOverride] { (view?.overrides ?? []).filter { $0.kind == .addition } }
        /// The results of the node's network path surveys.
        package var findings: [ConnectivitySurveyResult] = []
        /// The generation of the active timer.
        fileprivate var wake = 0
    }

    /// The time since the network began.
    package private(set) var now = Duration.zero
    /// The machines, in the order in which they were added.
    package var nodes: [Node] = []
    /// The fraction of packets lost.
    package var loss = 0.0
    /// Whether packets from one to another are dropped.
    package var isUDPBlocked: (Int, Int) -> Bool = { _, _ in false }
    /// Whether connections from one to another fail.
    package var isTCPBlocked: (Int, Int) -> Bool = { _, _ in false }
    /// The maximum payload size between two nodes.
    package var maxPayload: (Int, Int) -> Int = { _, _ in .max }
    /// Packets that were sent.
    package var packets = 0
    /// The total payload bytes sent.
    package var bytes = 0
    /// The number of packets sent, by node.
    package var sentBy: [Int: Int] = [:]
    /// The interval between load reports; nil disables them.
    package var loadInterval: Duration? = .milliseconds(100)
    private var queue: [ScheduledAction] = []
    private var nodesByAddress: [PeerAddress: [Int]] = [:]
    private var order = 0
    private var random: SeededRandomGenerator
    private let wallStart: UInt64 = 1_700_000_000_000

    /// Creates an empty network whose delays and losses are determined by `seed`.
    package init(seed: UInt64) {
        random = SeededRandomGenerator(seed: seed)
    }

    /// The default address of the node at `index`.
    package static func address(_ index: Int) -> PeerAddress {
        PeerAddress(bytes: [10, 0, UInt8(index / 250), UInt8(index % 250 + 1)], port: 7_946) ?? address(index)
    }

    /// Adds a machine, which starts at once.
    @discardableResult
    package mutating func add(
        _ name: String,
        seeds: [Int],
        epoch: UInt64? = nil,
        at addressIndex: Int? = nil,
        settings: GossipSettings = GossipSettings(),
        restored: [BackendOverride] = []
    ) -> Int {
        let index = nodes.count
        let identity = MemberIdentity(name: name, epoch: epoch ?? wall)
        let address = Self.address(addressIndex ?? index)
        let machine = GossipStateMachine(
            localIdentity: identity,
            address: address,
            metadata: MemberMetadata(host: name),
            settings: settings,
            seed: random.next()
        )
        nodes.append(Node(machine: machine, identity: identity, address: address))
        nodesByAddress[address, default: []].append(index)
        if !restored.isEmpty { deliver(.restoreOverrides(restored), to: index) }
        deliver(.start(seeds: seeds.map(Self.address)), to: index)
        if let loadInterval { push(at: now + loadInterval * random.nextFraction(), index, .load) }
        return index
    }

    private var wall: UInt64 {
        let (seconds, attoseconds) = now.components
        return wallStart + UInt64(seconds) * 1_000 + UInt64(attoseconds / 1_000_000_000_000_000)
    }

    /// Advances the virtual clock.
    package mutating func run(for duration: Duration) {
        let end = now + duration
        while let next = queue.first, next.at <= end {
            pop()
            now = next.at
            perform(next)
        }
        now = end
    }

    /// Runs until a condition holds and returns the elapsed time; nil on timeout.
    package mutating func run(atMost duration: Duration, until condition: (GossipTestNetwork) -> Bool) -> Duration? {
        let start = now
        while now - start < duration {
            if condition(self) { return now - start }
            run(for: .milliseconds(10))
        }
        return condition(self) ? now - start : nil
    }

    /// Delivers an event now, or when the node's pause ends.
    package mutating func deliver(_ event: GossipEvent, to index: Int) {
        guard nodes[index].isUp else { return }
        if nodes[index].pausedUntil > now { return push(at: nodes[index].pausedUntil, index, .event(event)) }
        let moment = GossipTime(monotonic: now, wallMilliseconds: wall)
        perform(nodes[index].machine.step(now: moment, event: event), of: index)
    }

    private mutating func perform(_ scheduled: ScheduledAction) {
        let index = scheduled.node
        guard nodes[index].isUp else { return }
        if nodes[index].pausedUntil > now {
            return push(at: nodes[index].pausedUntil, index, scheduled.action)
        }
        switch scheduled.action {
        case .event(let event): deliver(event, to: index)
        case .wake(let number): if number == nodes[index].wake { deliver(.timer, to: index) }
        case .load:
            deliver(.load(nodes[index].report), to: index)
            if let loadInterval { push(at: now + loadInterval, index, .load) }
        case .request(let request, let from, let id):
            let moment = GossipTime(monotonic: now, wallMilliseconds: wall)
            let (response, effects) = nodes[index].machine.respond(
                now: moment,
                request: request,
                sender: nodes[from].identity
            )
            perform(effects, of: index)
            let event = GossipEvent.exchangeEnded(id: id, response: response, sender: nodes[index].identity)
            push(at: now + delay(), from, .event(event))
        }
    }

    private mutating func perform(_ effects: [GossipEffect], of index: Int) {
        for effect in effects {
            switch effect {
            case .send(let payload, let address):
                packets += 1
                bytes += payload.count
                sentBy[index, default: 0] += 1
                guard let target = node(at: address), !isUDPBlocked(index, target), random.nextFraction() >= loss,
                    payload.count <= maxPayload(index, target)
                else { continue }
                let event = GossipEvent.packet(
                    payload: payload,
                    sender: nodes[index].identity,
                    source: nodes[index].address
                )
                push(at: now + delay(), target, .event(event))
            case .exchange(let id, let address, let request):
                if let target = node(at: address), !isTCPBlocked(index, target) {
                    push(at: now + delay(), target, .request(request, from: index, id: id))
                } else {
                    let event = GossipEvent.exchangeEnded(id: id, response: nil, sender: nil)
                    push(at: now + .seconds(2), index, .event(event))
                }
            case .wake(let at):
                nodes[index].wake += 1
                push(at: max(at, now), index, .wake(nodes[index].wake))
            case .publish(let view): nodes[index].view = view
            case .load(let from, let report):
                for count in report.backendCounts { nodes[index].loads[from, default: [:]][count.key] = count.inFlight }
            case .healthReports(let from, let healthReports):
                for healthReport in healthReports {
                    nodes[index].healthReports[from, default: [:]][healthReport.key] = healthReport
                }
            case .memberGone(let identity):
                nodes[index].loads[identity] = nil
                nodes[index].healthReports[identity] = nil
            case .persistOverrides(let overrides): nodes[index].persistedOverrides = overrides
            case .joined: nodes[index].isJoined = true
            case .log(let note): nodes[index].notes.append(note)
            case .surveyCompleted(let findings): nodes[index].findings.append(findings)
            case .nameConflict, .staleEpoch, .noPeersFound, .resolved, .certificateDigest, .certificates, .stateCopied:
                break
            }
            switch effect {
            case .nameConflict, .staleEpoch, .memberGone, .joined: nodes[index].effects.append(effect)
            default: break
            }
        }
    }

    /// Replaces a node's addresses.
    ///
    /// The first becomes its source address.
    package mutating func move(_ index: Int, to addresses: [PeerAddress]) {
        for knownAddress in nodesByAddress.keys { nodesByAddress[knownAddress]?.removeAll { $0 == index } }
        for address in addresses { nodesByAddress[address, default: []].append(index) }
        if let first = addresses.first { nodes[index].address = first }
    }

    private func node(at address: PeerAddress) -> Int? {
        nodesByAddress[address]?.last { nodes[$0].isUp }
    }

    private mutating func delay() -> Duration { .microseconds(200 + random.nextIntBelow(4_800)) }

    private mutating func push(at: Duration, _ node: Int, _ action: Action) {
        order += 1
        queue.append(ScheduledAction(at: at, order: order, node: node, action: action))
        var child = queue.count - 1
        while child > 0, isBefore(child, (child - 1) / 2) {
            queue.swapAt(child, (child - 1) / 2)
            child = (child - 1) / 2
        }
    }

    private mutating func pop() {
        queue.swapAt(0, queue.count - 1)
        queue.removeLast()
        var parent = 0
        while true {
            var least = parent
            for child in [2 * parent + 1, 2 * parent + 2] where child < queue.count && isBefore(child, least) {
                least = child
            }
            if least == parent { return }
            queue.swapAt(parent, least)
            parent = least
        }
    }

    private func isBefore(_ one: Int, _ other: Int) -> Bool {
        queue[one].at == queue[other].at ? queue[one].order < queue[other].order : queue[one].at < queue[other].at
    }
}

extension GossipTestNetwork {
    /// The state of a member as a node sees it.
    package func state(of name: String, at index: Int) -> MemberState? {
        nodes[index].view?.members.first { $0.identity.name == name }?.state
    }

    /// The indices of running nodes.
    package var up: [Int] { nodes.indices.filter { nodes[$0].isUp } }

    /// Whether every running node sees exactly the running nodes as alive.
    package var isConverged: Bool {
        let names = Set(up.map { nodes[$0].identity })
        return up.allSatisfy { Set((nodes[$0].view?.liveMembers ?? []).map(\.identity)) == names }
    }
}

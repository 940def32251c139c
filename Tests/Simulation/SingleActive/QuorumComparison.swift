import Base

/// The value of `single_active.quorum`.
enum QuorumSetting: CaseIterable {
    case off, unset, majority
}

extension ActiveNetwork {
    /// Creates a cluster that writes to server a.
    init(
        serving hosts: [Int],
        _ setting: QuorumSetting,
        servers: Int = 3,
        timing: SimulatedChecker.Timing,
        seed: UInt64
    ) {
        self.init(hosts: hosts, quorum: setting == .majority ? Set(hosts).count / 2 + 1 : nil, seed: seed)
        checkTiming = timing
        for index in nodes.indices {
            nodes[index].usesWitnesses = setting == .unset
            nodes[index].backends.removeLast(Self.servers.count - servers)
        }
        advance(80)
    }
}

/// Runs one drawn fault with one setting; a seed draws the same fault for each setting.
///
/// Every server that a node reaches passes its check unless it is demoted, so the servers themselves prevent nothing.
struct QuorumComparison {
    enum Fault: CaseIterable {
        /// Each host and each server is on one of two sides.
        case partition
        /// As `partition`, and a node restarts on its side.
        case restartInPartition
        /// A node leaves before a `partition`, and starts during it.
        case returnInPartition
        /// The hosts are partitioned, but only some of them lose only the active server.
        case unevenPartition
        /// As `partition`, but some requests between the sides arrive, and some of those get responses.
        case oneWayLinks
        /// A node is paused while the active server is demoted.
        case pause
        case deadServers
        /// Some hosts die, and then the active server is demoted.
        case deadHosts
        case deadHostsAndServers
    }

    struct Outcome {
        /// Whether two servers could receive writes at the same time.
        var hasOverlap = false
        /// Whether no node could write in the last three seconds.
        var isUnavailable = false
        /// The ticks until a node could write to another server.
        var failoverTicks: Int?
    }

    private var network: ActiveNetwork
    private var random: FastRandomGenerator
    private var outcome = Outcome()
    private let servers: [String]

    init(_ setting: QuorumSetting, hosts: Int, servers: Int, timing: SimulatedChecker.Timing, seed: UInt64) {
        network = ActiveNetwork(serving: Array(0..<hosts), setting, servers: servers, timing: timing, seed: seed)
        (random, self.servers) = (FastRandomGenerator(seed: ~seed), Array(ActiveNetwork.servers.prefix(servers)))
        network.gossipTimeout = 20 + random.nextIntBelow(40)
    }

    mutating func run(_ fault: Fault) -> Outcome {
        let (start, some) = (network.tick, drawPart(of: Array(network.nodes.indices)))
        switch fault {
        case .partition: partition(some)
        case .restartInPartition:
            partition(some)
            advance(random.nextIntBelow(50), since: start)
            network.restart(some[0])
            network.nodes[some[0]].unknown = Set(network.nodes.map(\.id.name))
        case .returnInPartition:
            network.leave([some[0]])
            advance(20, since: start)
            partition(some)
            advance(random.nextIntBelow(50), since: start)
            network.restartApart([some[0]])
        case .unevenPartition: network.cutOff(some, blocking: ["a"])
        case .oneWayLinks:
            partition(some)
            for index in some { network.nodes[index].side = 0 }
            for near in some {
                for far in network.nodes.indices where !some.contains(far) { breakLink(near, far) }
            }
        case .pause: (network.nodes[some[0]].isPaused, network.states["a"]) = (true, .down)
        case .deadServers: network.dead = Set(drawPart(of: servers))
        case .deadHosts:
            for index in some { network.stop(index) }
            network.states["a"] = .down
        case .deadHostsAndServers:
            for index in some { network.stop(index) }
            network.dead = Set(drawPart(of: servers))
        }
        advance(130 + 3 * (network.checkTiming?.interval ?? 0), since: start)
        outcome.isUnavailable = true
        advance(30, since: start)
        return outcome
    }

    /// Returns at least one of the elements, but not all.
    private mutating func drawPart<Element>(of all: [Element]) -> [Element] {
        let mask = 1 + random.nextIntBelow((1 << all.count) - 2)
        return all.indices.filter { mask >> $0 & 1 == 1 }.map { all[$0] }
    }

    private mutating func partition(_ side: [Int]) {
        let near = Set(servers.filter { _ in random.nextIntBelow(2) == 0 })
        for index in network.nodes.indices { network.nodes[index].blocked = near }
        network.cutOff(side, blocking: Set(servers).subtracting(near))
    }

    private mutating func breakLink(_ one: Int, _ other: Int) {
        let (broken, reverse) =
            random.nextIntBelow(2) == 0 ? ([one, other], [other, one]) : ([other, one], [one, other])
        network.blockedLinks.insert(broken)
        switch random.nextIntBelow(4) {
        case 0: break
        case 1: network.deafLinks.insert(reverse)
        default: network.blockedLinks.insert(reverse)
        }
    }

    private mutating func advance(_ ticks: Int, since start: Int) {
        for _ in 0..<ticks {
            network.advance(1)
            let used = Set(network.reachedWriters.joined())
            outcome.hasOverlap = outcome.hasOverlap || used.count > 1
            if used.contains(where: { network.states["\($0)"] == .up }) { outcome.isUnavailable = false }
            if !used.isSubset(of: "a") { outcome.failoverTicks = outcome.failoverTicks ?? network.tick - start }
        }
    }
}

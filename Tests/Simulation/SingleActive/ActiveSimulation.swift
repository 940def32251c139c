import Base
import Health

/// Causes random faults in an ``ActiveNetwork`` and checks the manual's promises.
struct ActiveSimulation {
    struct Violation: Error { let message: String }

    private var network: ActiveNetwork
    private let hasQuorum: Bool
    private var isPartitioned = false
    /// The only server that may get sessions, while nothing justifies a change.
    private var pinned: String? = "a"
    private(set) var trace: [String] = []

    /// Creates up to five hosts, or three hosts with two instances each for a quorum.
    init(seed: UInt64, rule: QuorumSetting) {
        let hasQuorum = rule == .majority
        let hosts = hasQuorum ? [0, 0, 1, 1, 2, 2] : Array(0...Int(seed % 5))
        (network, self.hasQuorum) = (ActiveNetwork(hosts: hosts, quorum: hasQuorum ? 2 : nil, seed: seed), hasQuorum)
        network.failsBack = below(3) == 0
        for index in hosts.indices { network.nodes[index].skew = UInt64(below(100_000)) }
        for index in hosts.indices { network.nodes[index].usesWitnesses = rule == .unset }
    }

    mutating func run() throws(Violation) {
        try settle()
        for _ in 0..<(hasQuorum ? 3 : 8) {
            switch below(hasQuorum ? 18 : 6) {
            case 0: try disturbNodes()
            case 1:
                note("all nodes restart")
                for index in network.nodes.indices { network.restart(index) }
            case 2: try blockRoute()
            case 3: try partition()
            case 4, 5:
                for _ in 0...below(3) { try changeBackend() }
                if below(2) == 0 { try disturbNodes() }
            default: try overlapFaults()
            }
            try settle()
        }
    }

    private mutating func below(_ limit: Int) -> Int { network.random.nextIntBelow(limit) }

    private mutating func note(_ event: String) { trace.append("\(network.tick): \(event)") }

    // MARK: Faults

    /// Crashes a node, replaces it with a new one, or removes its pool for a while.
    private mutating func disturbNodes() throws(Violation) {
        let (index, kind) = (below(network.nodes.count), below(3))
        note("n\(index) \(["loses its pool", "crashes", "is replaced"][kind])")
        (network.nodes[index].pool, network.nodes[index].sessions) = (nil, [:])
        if kind > 0 { network.stop(index) }
        if kind == 2, network.nodes.count > 1 { network.nodes[index].stored = nil }
        try advance(1 + below(60))
        network.nodes[index].pool = "db"
        if kind > 0 { network.restart(index) }
    }

    private mutating func changeBackend() throws(Violation) {
        let backend = ActiveNetwork.servers[below(3)]
        let fault: BackendState? = [.down, .draining, nil][below(3)]
        network.states[backend] = network.states[backend] == .up ? fault : .up
        note("\(backend) is \(network.states[backend]?.rawValue ?? "removed")")
        if backend == pinned || network.failsBack { pinned = nil }
        try advance(below(30))
    }

    private mutating func blockRoute() throws(Violation) {
        guard network.nodes.count > 1, let pinned else { return }
        let index = below(network.nodes.count)
        note("n\(index) loses its route")
        network.nodes[index].blocked = [pinned]
        try advance(60)
        let isShown = network.nodes.allSatisfy { $0.status.disagreements == ["n\(index)": "backend_down"] }
        try require(isShown, "a lost route is not reported")
        network.heal()
    }

    /// Splits the nodes at random; one side also loses its server.
    private mutating func split() {
        for (index, node) in network.nodes.enumerated() {
            let side = below(2)
            network.nodes[index].side = side
            network.nodes[index].blocked = side == 1 ? [node.status.gate.backend ?? ""] : []
        }
        note("partition \(network.nodes.map(\.side))")
    }

    private mutating func partition() throws(Violation) {
        (isPartitioned, pinned) = (true, nil)
        split()
        try changeBackend()
        try advance(below(100))
        network.heal()
        try advance(80)
        isPartitioned = false
    }

    /// Piles up partitions, restarts, pauses and one-way links.
    private mutating func overlapFaults() throws(Violation) {
        pinned = nil
        for _ in 0..<10 {
            let (index, kind) = (below(network.nodes.count), below(7))
            let links = network.nodes.indices.filter { _ in below(3) > 0 }.map { [index, $0] }
            note("fault \(kind) at n\(index)")
            switch kind {
            case 0: network.restart(index)
            case 1: network.nodes[index].isPaused.toggle()
            case 2: network.blockedLinks.formUnion(links)
            case 3: network.deafLinks.formUnion(links)
            case 4: try changeBackend()
            default: split()
            }
            try advance(1 + below(70))
        }
        network.heal()
        try advance(80)
    }

    // MARK: Promises

    private func require(_ condition: Bool, _ message: String) throws(Violation) {
        if !condition { throw Violation(message: "\(network.tick): \(message); writers \(network.writers)") }
    }

    private mutating func settle() throws(Violation) {
        try advance(hasQuorum ? 150 : 120)
        guard let first = ActiveNetwork.servers.first(where: { network.states[$0] == .up }) else { return }
        let backend = network.failsBack ? first : network.nodes[0].status.gate.backend ?? ""
        try require(network.states[backend] == .up, "the active backend is not healthy")
        try require(Set(network.writers) == [backend], "not all nodes serve")
        pinned = backend
    }

    private mutating func advance(_ ticks: Int) throws(Violation) {
        for _ in 0..<ticks {
            let used = Set(network.advance(1).joined())
            try require(isPartitioned && !hasQuorum || used.count <= 1, "two backends have sessions")
            if let pinned { try require(used.isSubset(of: pinned), "the choice changed without a reason") }
        }
    }
}

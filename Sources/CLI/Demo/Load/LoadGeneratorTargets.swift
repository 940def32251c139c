/// The nodes that requests are sent to, each with its share of the clients.
struct LoadGeneratorTargets {
    /// How long clients avoid a node that refused a connection.
    static let connectFailureBackoff = Duration.milliseconds(250)

    /// The load generator's state for one node that it sends requests to.
    struct Target: Equatable {
        /// The node's relative share of the clients.
        var clientShare: Int
        var port: Int
        /// Incremented when the node's process is replaced, which invalidates old connections.
        var generation = 0
        /// Whether the demo killed the node.
        var isKilled = false
        /// The time until which clients avoid this node after it refused a connection.
        var backoffUntil = Duration.zero
    }

    private(set) var targets: [Target]

    /// Creates one target per node from each node's share of the clients.
    ///
    /// Ports are set later.
    init(shares: [Int]) {
        targets = shares.map { Target(clientShare: max(0, $0), port: 0) }
    }

    /// Updates the targets after a command that reports new ports, a killed node or a restarted node.
    mutating func apply(_ command: LoadGeneratorCommand) {
        switch command {
        case .ports(let ports):
            for (node, port) in zip(targets.indices, ports) { recordNodeRestart(nodeIndex: node, port: port) }
        case .kill(let node) where targets.indices.contains(node): targets[node].isKilled = true
        case .restarted(let node, let port) where targets.indices.contains(node):
            recordNodeRestart(nodeIndex: node, port: port)
        case .kill, .restarted, .rate, .batch, .pause, .startWindow, .end: break
        }
    }

    mutating func recordConnectFailure(nodeIndex: Int, now: Duration) {
        targets[nodeIndex].backoffUntil = now + Self.connectFailureBackoff
    }

    /// Returns the nodes to try in weighted random order.
    ///
    /// Nodes that recently refused a connection come last.
    func nodesToTry(now: Duration, using random: inout some RandomNumberGenerator) -> [Int] {
        var rest = targets.indices.filter { targets[$0].backoffUntil <= now }
        let avoided = targets.indices.filter { targets[$0].backoffUntil > now }
        var command: [Int] = []
        while !rest.isEmpty {
            let total = rest.reduce(0) { $0 + targets[$1].clientShare }
            var ticket = total > 0 ? Int.random(in: 0..<total, using: &random) : 0
            let next =
                rest.firstIndex { node in
                    ticket -= targets[node].clientShare
                    return ticket < 0
                } ?? rest.startIndex
            command.append(rest.remove(at: next))
        }
        return command + avoided
    }

    private mutating func recordNodeRestart(nodeIndex: Int, port: Int) {
        targets[nodeIndex].port = port
        targets[nodeIndex].generation += 1
        targets[nodeIndex].isKilled = false
        targets[nodeIndex].backoffUntil = .zero
    }
}

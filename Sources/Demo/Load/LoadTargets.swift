/// The nodes that requests are sent to, each with its share of the clients.
struct LoadTargets {
    /// How long clients leave a node alone that refused a connection.
    static let avoidance = Duration.milliseconds(250)

    /// A node as clients know it.
    struct Target: Equatable {
        /// Its part of all clients, relative to the others.
        var share: Int
        var port: Int
        /// Changes whenever it becomes another process, so that connections to the former are not used any more.
        var generation = 0
        /// Whether it was killed on purpose.
        var isKilled = false
        /// Until when clients try other nodes first.
        var avoidedUntil = Duration.zero
    }

    private(set) var targets: [Target]

    /// Nodes by their shares; nobody listens yet.
    init(shares: [Int]) {
        targets = shares.map { Target(share: max(0, $0), port: 0) }
    }

    /// Carries out an order as far as it is about nodes.
    mutating func follow(_ order: LoadOrder) {
        switch order {
        case .ports(let ports):
            for (node, port) in zip(targets.indices, ports) { replace(node, port: port) }
        case .kill(let node) where targets.indices.contains(node): targets[node].isKilled = true
        case .back(let node, let port) where targets.indices.contains(node): replace(node, port: port)
        case .kill, .back, .rate, .window, .end: break
        }
    }

    mutating func refused(_ node: Int, now: Duration) {
        targets[node].avoidedUntil = now + Self.avoidance
    }

    /// The nodes that a client tries, one after the other: its own first, unless that one refused others a moment ago.
    func order(now: Duration, using random: inout some RandomNumberGenerator) -> [Int] {
        var rest = targets.indices.filter { targets[$0].avoidedUntil <= now }
        let avoided = targets.indices.filter { targets[$0].avoidedUntil > now }
        var order: [Int] = []
        while !rest.isEmpty {
            let total = rest.reduce(0) { $0 + targets[$1].share }
            var ticket = total > 0 ? Int.random(in: 0..<total, using: &random) : 0
            let next =
                rest.firstIndex { node in
                    ticket -= targets[node].share
                    return ticket < 0
                } ?? rest.startIndex
            order.append(rest.remove(at: next))
        }
        return order + avoided
    }

    private mutating func replace(_ node: Int, port: Int) {
        targets[node].port = port
        targets[node].generation += 1
        targets[node].isKilled = false
        targets[node].avoidedUntil = .zero
    }
}

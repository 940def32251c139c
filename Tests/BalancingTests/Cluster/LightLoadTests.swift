import Balancing
import Base
import TestTraits
import Testing

/// Weights also apply when each node has only one or two requests in flight.
@Suite struct LightLoadTests {
    /// Each backend's share of requests when clients wait `hold` milliseconds for a response and pause as long on
    /// average.
    ///
    /// Nodes report every 100 ms.
    static func shares(
        weights: [Int],
        nodes count: Int,
        clients: Int,
        hold: Int,
        parts: [Int: Float] = [:],
        seed: UInt64
    ) -> [Double] {
        let backends = weights.enumerated().map { backend("backend-\($0)", weight: $1) }
        let nodes = SimulatedNode.cluster(count, .leastConnections, backends, seed: seed)
        for node in nodes {
            node.update { backends in for (index, part) in parts { backends[index].weightFactor = part } }
        }
        var random = FastRandomGenerator(seed: seed)
        var next = (0..<count * clients).map { _ in random.nextIntBelow(2 * hold) }
        var busy = [Int?](repeating: nil, count: count * clients)
        var counts = [Int](repeating: 0, count: weights.count)
        for now in 0..<20_000 {
            nodes.gossip(at: now)
            for client in next.indices where next[client] <= now {
                let node = nodes[client % count]
                if let backend = busy[client] {
                    node.end(backend, milliseconds: hold)
                    (busy[client], next[client]) = (nil, now + random.nextIntBelow(2 * hold))
                } else if let backend = node.pick() {
                    counts[backend] += 1
                    (busy[client], next[client]) = (backend, now + hold)
                }
            }
        }
        let sum = Double(counts.reduce(0, +))
        return counts.map { Double($0) / sum }
    }

    @Test(
        arguments: Simulations.cases([[3, 1, 1], [2, 1], [10, 1], [8, 4, 2, 1, 1], [100, 50, 50]]),
        Simulations.cases([(2, 1), (3, 1), (3, 2), (10, 1)])
    )
    func each_backend_gets_its_share(weights: [Int], cluster: (nodes: Int, clients: Int)) {
        for hold in [5, 20] {
            let shares = Self.shares(
                weights: weights,
                nodes: cluster.nodes,
                clients: cluster.clients,
                hold: hold,
                seed: 1
            )
            let sum = Double(weights.reduce(0, +))
            print("\(weights), \(cluster), \(hold) ms:", shares.map { ($0 * 100).rounded() })
            for (share, weight) in zip(shares, weights) {
                let right = Double(weight) / sum
                #expect(abs(share - right) < 0.05 + 0.2 * right, "\(hold) ms: \(shares)")
            }
        }
    }

    @Test func backend_in_slow_start_gets_its_share() {
        let shares = Self.shares(weights: [1, 1, 1], nodes: 3, clients: 1, hold: 20, parts: [2: 0.25], seed: 1)
        #expect(abs(shares[2] - 0.25 / 2.25) < 0.05, "\(shares)")
    }
}

import Balancing
import Base
import TestTraits
import Testing

/// Simulates the compose scenario `uneven-front`: two of six nodes get 80 % of the requests, and 24 backends that serve one request
/// at a time are busy for 60 % of the time.
@Suite struct UnevenTrafficTests {
    /// The fraction of requests that are sent to a busy backend.
    static func collisionRate(seed: UInt64) -> Double {
        let nodes = SimulatedNode.cluster(6, .leastConnections, (0..<24).map { backend("w\($0)") }, seed: seed)
        var random = FastRandomGenerator(seed: seed)
        var busyUntil = [Int](repeating: 0, count: 24)
        var endings: [Int: [(node: SimulatedNode, backend: Int, start: Int)]] = [:]
        var (requests, collisions) = (0, 0)
        for now in 0..<60_000 {
            nodes.gossip(at: now)
            for ending in endings.removeValue(forKey: now) ?? [] {
                ending.node.end(ending.backend, milliseconds: now - ending.start)
            }
            guard random.nextIntBelow(1_000) < 72 else { continue }
            let node = nodes[random.nextIntBelow(10) < 8 ? random.nextIntBelow(2) : 2 + random.nextIntBelow(4)]
            guard let backend = node.pick() else { return 1 }
            requests += 1
            if busyUntil[backend] > now { collisions += 1 }
            busyUntil[backend] = max(now, busyUntil[backend]) + 150 + random.nextIntBelow(100)
            endings[busyUntil[backend], default: []].append((node, backend, now))
        }
        return Double(collisions) / Double(requests)
    }

    @Test(arguments: Simulations.cases([1, 2] as [UInt64]))
    func nodes_rarely_choose_the_same_backend(seed: UInt64) {
        #expect(Self.collisionRate(seed: seed) < 0.15)
    }
}

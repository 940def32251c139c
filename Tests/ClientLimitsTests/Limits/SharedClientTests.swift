import Balancing
import Base
import Glibc
import Testing

@testable import ClientLimits
@testable import Routing

/// Simulates a cluster-wide limit of 20 one-second connections, with reports every 100 ms.
@Suite("Cluster-wide client connection limits") struct SharedClientTests {
    private static let limit = 20

    /// One run of five minutes.
    struct Run: CustomTestStringConvertible {
        var nodes: Int
        /// The offered load, as a multiple of the limit.
        var load: Double
        /// The fraction of reports lost.
        var loss = 0.0

        var testDescription: String { "\(self.nodes) nodes, load \(self.load), loss \(self.loss)" }
    }

    struct Outcome {
        /// The peak number of concurrent connections.
        var peak = 0
        /// The mean number of concurrent connections.
        var mean = 0.0
        /// The fraction of connections rejected while the client was under the limit.
        var falseRejectionRate = 0.0
    }

    /// A node and its outstanding reports.
    private final class Node {
        let counts = ClientConnectionCounts()
        var reported: Set<UInt64> = []
        var reportAt = 0.0

        /// The next report, with count 0 for clients that no longer need one.
        func report() -> [ClientConnectionCounts.Report] {
            let reports = self.counts.reportsForPeers(maxClients: 64)
            let gone = self.reported.subtracting(reports.map(\.clientHash))
            self.reported.formUnion(reports.map(\.clientHash))
            return reports + gone.map { .init(clientHash: $0, connectionCount: 0, requestsPeerCounts: false) }
        }
    }

    private func outcome(of run: Run) -> Outcome {
        let key: UInt64 = 5 << 59
        var random = FastRandomGenerator(seed: 1)
        func unit() -> Double { Double(random.nextIntBelow(1 << 30) + 1) / Double(1 << 30) }
        let nodes = (0..<run.nodes).map { _ in Node() }
        for node in nodes {
            node.counts.setClusterSize(run.nodes)
            node.reportAt = unit() * 0.1
        }
        var outcome = Outcome()
        var open: [(end: Double, node: Int)] = []
        var (time, came, falseRejectionRate) = (0.0, 0, 0)
        while time < 300 {
            let next = time - log(unit()) / (Double(Self.limit) * run.load)
            // Process the reports and disconnects that precede this connection, in order.
            while true {
                let report = nodes.indices.min { nodes[$0].reportAt < nodes[$1].reportAt } ?? 0
                let end = open.indices.min { open[$0].end < open[$1].end }
                let event = min(nodes[report].reportAt, end.map { open[$0].end } ?? .infinity)
                outcome.mean += Double(open.count) * (min(event, next) - time)
                time = min(event, next)
                guard event < next else { break }
                if let end, open[end].end == event {
                    nodes[open.remove(at: end).node].counts.release(key)
                    continue
                }
                let reports = nodes[report].report()
                for other in nodes.indices where other != report && unit() > run.loss {
                    nodes[other].counts.receive(reports, from: "\(report)")
                }
                nodes[report].reportAt += 0.1
            }
            let node = random.nextIntBelow(run.nodes)
            came += 1
            if nodes[node].counts.tryAcquire(key, limit: Self.limit) {
                open.append((time - log(unit()), node))
                outcome.peak = max(outcome.peak, open.count)
            } else if open.count < Self.limit {
                falseRejectionRate += 1
            }
        }
        outcome.mean /= time
        outcome.falseRejectionRate = Double(falseRejectionRate) / Double(came)
        return outcome
    }

    @Test(
        "overshoot is bounded by the arrivals between two reports",
        arguments: [
            Run(nodes: 1, load: 5), Run(nodes: 2, load: 2), Run(nodes: 3, load: 5), Run(nodes: 10, load: 5),
            Run(nodes: 3, load: 5, loss: 0.1),
        ]
    )
    func above(run: Run) {
        let outcome = self.outcome(of: run)
        #expect(outcome.peak <= (run.nodes == 1 ? Self.limit : Self.limit * 2))
        #expect(outcome.mean > 0.8 * Double(Self.limit) && outcome.mean < 1.2 * Double(Self.limit))
    }

    @Test(
        "a client well below its limit is never rejected",
        arguments: [Run(nodes: 3, load: 0.3), Run(nodes: 10, load: 0.3)]
    )
    func below(run: Run) {
        #expect(self.outcome(of: run).falseRejectionRate == 0)
    }
}

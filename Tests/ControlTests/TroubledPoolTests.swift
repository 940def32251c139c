import Base
import Statistics
import Testing

@testable import Control

@Suite("Idle backends and troubled pools in a cluster")
struct TroubledPoolTests {
    private func pool(_ name: String, _ states: BackendReport.State...) -> PoolReport {
        var pool = PoolReport()
        pool.name = name
        for (index, state) in states.enumerated() {
            var backend = BackendReport()
            (backend.name, backend.state, backend.weight) = ("b\(index)", state, 1)
            pool.backends.append(backend)
        }
        return pool
    }

    /// Returns the order of the pools as a command computes it from the node's response.
    private func order(of overview: ClusterOverview) throws -> [String] {
        let read = try JSONDocumentCodec.decode(ClusterOverview.self, from: JSONDocumentCodec.encode(overview))
        return read.troubledFirst(read.report.pools).map(\.name)
    }

    @Test("pools with errors precede those with warnings, and a drain moves none")
    func troubledFirst() throws {
        var overview = ClusterOverview()
        overview.report.pools = [
            pool("well", .up), pool("drained", .up, .draining), pool("warned", .up, .down), pool("full", .up),
            pool("dead", .down),
        ]
        overview.report.problems = [NodeProblem(.error, .overloaded, "rejected 9% of its requests", pool: "full")]
        overview.problems = overview.findProblems()
        overview.troubledPools = overview.findTroubledPools()
        #expect(try order(of: overview) == ["full", "dead", "warned", "well", "drained"])
    }

    @Test("a backend is idle in the total only if it is idle on every member")
    func total() throws {
        func report(_ reasons: String?...) throws -> NodeReport {
            var pool = self.pool("api", .up, .up, .up)
            for (index, reason) in reasons.enumerated() { pool.backends[index].idleReason = reason }
            (pool.maxConnections, pool.backends[0].maxConnections) = (16, 8)
            return try #require(
                BinaryPacker.decode(NodeReport.self, in: BinaryPacker.encode(NodeReport(pools: [pool])))
            )
        }
        var total = try report(nil, "other_zone", "backup")
        total.add(try report("other_zone", nil, "backup"), fromMember: "lb-2")
        #expect(total.pools[0].backends.map(\.idleReason) == [nil, nil, "backup"])
        #expect(total.pools[0].maxConnections == 16 && total.pools[0].backends.map(\.maxConnections) == [8, nil, nil])
    }
}

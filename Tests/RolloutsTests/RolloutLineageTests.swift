import Base
import Testing

@testable import Rollouts

@Suite struct RolloutLineageTests {
    /// Returns a cluster in which `a` serves revision 15, and the other hosts stopped after the first revision.
    private func parked(count: Int, hasNoLineage: Bool = false) throws -> RolloutSimulation {
        var stage = RolloutSimulation(zones: Array(repeating: "", count: count + 1), traffic: .init(rate: 0))
        let parked = stage.names.dropFirst()
        for name in stage.names { stage.nodes[name]?.skew = 0 }
        stage.nodes["a"]?.isAlive = false
        try stage.rollOut("first", at: "b")
        stage.restart("a")
        stage.settle()
        stage.tick()
        for name in parked {
            stage.nodes[name]?.isAlive = false
            guard hasNoLineage, let history = stage.nodes[name]?.disk.history else { continue }
            stage.nodes[name]?.disk.history = try self.withoutLineage(history)
        }
        for index in 1...15 { try stage.rollOut("\(index)") }
        stage.tick()
        return stage
    }

    private func withoutLineage(_ history: RolloutHistory) throws -> RolloutHistory {
        try #require(BinaryPacker.decode(RolloutHistory.self, in: BinaryPacker.encode(history)))
    }

    @Test("returning disks never undo a later commit", arguments: [1, 3], [false, true])
    func staleDisks(count: Int, hasNoLineage: Bool) throws {
        var stage = try self.parked(count: count, hasNoLineage: hasNoLineage)
        for name in stage.names.dropFirst() { stage.restart(name) }
        stage.settle()
        #expect(stage.served == ["15"])
    }

    @Test("stale disks that start first and outnumber the current one still catch up")
    func staleDisksStartFirst() throws {
        var stage = try self.parked(count: 3)
        stage.nodes["a"]?.isAlive = false
        for name in stage.names.dropFirst() { stage.restart(name) }
        stage.settle()
        #expect(stage.served == ["first"])
        stage.restart("a")
        stage.settle()
        #expect(stage.served == ["15"])
    }

    @Test("a host from another cluster wins neither by length nor by being newer", arguments: [false, true])
    func foreignHistory(hasNoLineage: Bool) throws {
        var stage = RolloutSimulation(traffic: .init(rate: 0))
        for name in stage.names { stage.nodes[name]?.skew = 0 }
        stage.nodes["c"]?.side = 1
        try stage.rollOut("site")
        for index in 1...15 { try stage.rollOut("\(index)", at: "c") }
        stage.tick()
        if hasNoLineage, let history = stage.nodes["c"]?.disk.history {
            stage.nodes["c"]?.disk.history = try self.withoutLineage(history)
        }
        stage.nodes["c"]?.side = 0
        stage.restart("c")
        stage.settle()
        #expect(stage.served == ["site"])
    }

    @Test("both sides of a partition keep their lineage, and a history without one cannot erase it")
    func partition() throws {
        var stage = RolloutSimulation(zones: ["", ""], traffic: .init(rate: 0))
        try stage.rollOut("first")
        stage.tick()
        let old = try self.withoutLineage(try #require(stage.nodes["a"]?.disk.history))
        for name in stage.names {
            stage.nodes[name]?.disk.history = old
            stage.restart(name)
        }
        stage.nodes["b"]?.side = 1
        for name in stage.names { try stage.rollOut(name, at: name) }
        let ids = stage.names.flatMap { stage.nodes[$0]?.machine.history.lineage ?? [] }
        stage.nodes["b"]?.side = 0
        stage.settle()
        stage.nodes["a"]?.machine.tryMergeHistory(old, now: 0)
        #expect(Set(ids).count == 2 && stage.nodes["a"]?.machine.history.lineage == ids.sorted())
    }

    @Test("a checkpoint keeps the lineage, and a file without one gets none from its checksum")
    func checkpoint() throws {
        var checkpoint = try #require(try self.parked(count: 1).nodes["a"]?.disk)
        #expect(!checkpoint.history.lineage.isEmpty)
        #expect(RolloutCheckpoint(encodedFile: checkpoint.encodedFile) == checkpoint)
        var packer = BinaryPacker([], isDecoding: false)
        checkpoint.history.pack(&packer)
        packer.packOptional(&checkpoint.servedRevision)
        let file =
            Array("apus rollouts 1\n".utf8) + packer.bytes + ConfigurationBundle.contentHash(of: packer.bytes).utf8
        checkpoint.history = try self.withoutLineage(checkpoint.history)
        #expect(RolloutCheckpoint(encodedFile: file) == checkpoint)
    }
}

import Testing

@testable import Rollouts

@Suite struct RolloutScaleInTests {
    /// Starts a rollout on four hosts, and runs it until a step has started.
    private func running(step: Int) throws -> RolloutSimulation {
        var stage = RolloutSimulation(zones: ["", "", "", ""], traffic: .init(hiccups: 0))
        try stage.begin("new")
        stage.run { $0.current?.startedStepCount == step }
        stage.sync("a")
        return stage
    }

    private func stop(_ name: String, in stage: inout RolloutSimulation) {
        stage.nodes[name]?.hasLeft = true
        stage.nodes[name]?.isAlive = false
    }

    @Test("any host may leave, except the canary during its stage", arguments: 0...4, ["a", "b", "c", "d"])
    func leaves(step: Int, victim: String) throws {
        var stage = try self.running(step: step)
        let isCanary = stage.current?.steps[0].hosts == [victim]
        self.stop(victim, in: &stage)
        stage.settle()
        #expect(stage.served == [isCanary && step == 1 ? "" : "new"])
    }

    @Test("a draining host may lose its traffic")
    func drains() throws {
        var stage = try self.running(step: 2)
        let canary = try #require(stage.current?.hosts.first)
        stage.nodes[canary]?.hasLeft = true
        stage.nodes[canary]?.status.isReady = false
        stage.settle()
        #expect(stage.served == ["new"])
    }

    @Test("a rollout does not go on when all updated hosts have left")
    func nobodyIsWatched() throws {
        var stage = try self.running(step: 2)
        let updated = try #require(stage.current?.updatedHosts)
        for name in updated { self.stop(name, in: &stage) }
        stage.settle()
        #expect(stage.served == [""])
    }

    @Test("a host that leaves and starts again still rolls the revision back")
    func restarts() throws {
        var stage = try self.running(step: 2)
        let canary = try #require(stage.current?.hosts.first)
        self.stop(canary, in: &stage)
        for _ in 0..<3 { stage.tick() }
        stage.restart(canary)
        stage.settle()
        #expect(stage.served == [""])
    }
}

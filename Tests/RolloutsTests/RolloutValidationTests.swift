import Rollouts
import Testing

@Suite struct RolloutValidationTests {
    /// Starts a rollout to five hosts, and kills one of them as soon as all nodes know that its step has validated.
    private func rollOut(killing host: String, isInvalid: Bool) throws -> RolloutSimulation {
        var simulation = RolloutSimulation(zones: ["", "", "", "", ""], traffic: .init(rate: 0))
        try simulation.rollOut("first")
        if isInvalid { simulation.harms["second"] = .isInvalid(host: host) }
        try simulation.begin("second", at: "e", watch: 0)
        let step = try #require(simulation.current?.steps.firstIndex { $0.hosts.contains(host) })
        simulation.run { $0.nodes.values.allSatisfy { $0.machine.validatedStepCount > step } }
        try #require(simulation.current?.state == .running && simulation.current?.startedStepCount == 0)
        simulation.nodes[host]?.isAlive = false
        simulation.settle()
        return simulation
    }

    @Test func an_error_rejects_the_rollout_after_its_host_has_died() throws {
        let simulation = try rollOut(killing: "b", isInvalid: true)
        #expect(simulation.current?.failureReasons == ["b: site.yaml:3: error"])
        #expect(simulation.hosts(thatServed: "second").isEmpty)
    }

    @Test func a_new_leader_does_not_assume_that_the_dead_leader_found_no_error() throws {
        let simulation = try rollOut(killing: "a", isInvalid: true)
        #expect(simulation.hosts(thatServed: "second").isEmpty)
    }

    @Test func a_host_that_dies_after_a_successful_validation_is_skipped() throws {
        #expect(try rollOut(killing: "b", isInvalid: false).served == ["second"])
    }

    @Test(arguments: ["a", "c"])
    func a_full_disk_vetoes_a_rollout_unless_its_host_is_omitted(host: String) throws {
        var simulation = RolloutSimulation(traffic: .init(rate: 0))
        try simulation.rollOut("first")
        simulation.nodes[host]?.isDiskFull = true
        try simulation.rollOut("second")
        #expect(simulation.served == ["first"])
        try simulation.begin("second", watch: 0, without: [host])
        #expect(simulation.current?.hosts.contains(host) == false)
        simulation.settle()
        #expect(simulation.current?.state == .done && simulation.served == ["second"])
    }

    @Test func a_rollout_cannot_omit_all_hosts_or_bypass_a_running_one() throws {
        var simulation = RolloutSimulation(traffic: .init(rate: 0))
        #expect(throws: RolloutStateMachine.Rejection.self) { try simulation.begin("first", without: ["a", "b", "c"]) }
        try simulation.begin("first", without: ["b", "c"])
        #expect(throws: RolloutStateMachine.Rejection.self) { try simulation.begin("second", without: ["a"]) }
    }
}

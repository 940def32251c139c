import Base
import Statistics
import Testing

@testable import Rollouts

@Suite struct RolloutLifecycleTests {
    @Test("a rollout goes to one host, then one per remaining zone, then the rest")
    func steps() throws {
        var stage = RolloutSimulation(zones: ["x", "x", "x", "y", "y", "y", "z", "z", "z"])
        try stage.begin("good")
        let steps = try #require(stage.current).steps.map(\.hosts)
        #expect(steps.map(\.count) == [1, 2, 2, 2, 2])
        #expect(Set((steps[0] + steps[1]).map { stage.nodes[$0]?.status.zone }).count == 3)
        stage.run { $0.current?.startedStepCount == 2 }
        #expect(stage.seconds >= 60 && stage.hosts(thatServed: "good") == steps[0])
        stage.settle()
        #expect(stage.current?.state == .done && stage.served == ["good"])
    }

    @Test("a validation error on one host stops the rollout and names that host")
    func invalid() throws {
        var stage = RolloutSimulation()
        stage.harms["bad"] = .isInvalid(host: "c")
        try stage.begin("bad")
        stage.settle()
        #expect(stage.current?.failureReasons == ["c: site.yaml:3: error"] && stage.hosts(thatServed: "bad").isEmpty)
    }

    @Test("a harmful revision reaches only the canary, which rolls back")
    func harmful() throws {
        let harms: [(RolloutSimulation.Harm, String)] = [
            (.fails(0.05), "requests failed"), (.refuses(0.2), "were refused"), (.slows(0.5), "took more than"),
            (.getsNoRequests, "0 requests received"), (.losesBackend, "backends down"), (.redirects, "were redirects"),
        ]
        for (harm, words) in harms {
            var stage = RolloutSimulation()
            stage.harms["bad"] = harm
            try stage.begin("good", watch: 0)
            stage.settle()
            let begun = stage.seconds
            try stage.begin("bad")
            stage.settle()
            #expect(
                stage.current?.state == .rejected && stage.current?.failureReasons.first?.contains(words) == true,
                "\(harm)"
            )
            #expect(stage.hosts(thatServed: "bad").count == 1 && stage.served == ["good"] && stage.seconds - begun < 70)
        }
    }

    @Test("a flag allows other responses, but not failures")
    func intendedChange() throws {
        var stage = RolloutSimulation()
        stage.harms = ["moved": .redirects, "bad": .fails(0.2)]
        for hash in ["moved", "bad"] {
            try stage.begin(hash, watch: 12, flags: .allowsResponseChange)
            stage.settle()
            #expect(stage.served == ["moved"])
        }
    }

    @Test("the canary is still watched during later steps")
    func lateFailures() throws {
        var stage = RolloutSimulation()
        try stage.begin("new")
        stage.run { $0.current?.startedStepCount == 2 }
        let canary = try #require(stage.current?.hosts.first)
        for _ in 0..<30 {
            stage.nodes[canary]?.status.currentMetrics.outcomes.failures += 20
            stage.tick()
        }
        #expect(stage.current?.failureReasons.first?.hasPrefix("\(canary): ") == true && stage.served == [""])
    }

    @Test("a rollout with too few requests is abandoned")
    func idle() throws {
        var stage = RolloutSimulation(traffic: .init(rate: 0.2))
        try stage.begin("unknown")
        stage.settle()
        #expect(stage.current?.state == .abandoned && stage.served == [""])
        #expect(stage.current?.failureReasons.first?.contains("too few for canary analysis") == true)
    }

    @Test("a host without a rollout section is skipped, and a concurrent rollout is rejected")
    func others() throws {
        var stage = RolloutSimulation()
        stage.nodes["a"]?.status.hasRolloutsEnabled = false
        try stage.begin("good", watch: 5)
        #expect(throws: RolloutStateMachine.Rejection.self) { try stage.begin("other", at: "b") }
        stage.settle()
        #expect(stage.hosts(thatServed: "good") == ["b", "c"])
    }

    @Test("the history keeps ten rollouts plus the served one, and round-trips")
    func history() throws {
        var stage = RolloutSimulation()
        stage.harms["bad"] = .isInvalid(host: "a")
        for hash in ["good"] + repeatElement("bad", count: 15) {
            try stage.begin(hash, watch: 0)
            stage.settle()
        }
        let history = try #require(stage.nodes["b"]).machine.history
        #expect(history.rollouts.map(\.revision.number) == [16, 15, 14, 13, 12, 11, 10, 9, 8, 7, 1])
        #expect(
            BinaryPacker.decode(RolloutHistory.self, in: BinaryPacker.encode(history))?.rollouts == history.rollouts
                && stage.served == ["good"]
        )
    }

    @Test func progress_says_when_the_observation_is_extended() throws {
        var stage = RolloutSimulation(traffic: .init(rate: 1), seed: 1)
        try stage.begin("new")
        for text in [": 60 of 60 s,", ": 61 s (extended from 60 s),"] {
            stage.run { $0.nodes.values.contains { $0.machine.progressDescription?.contains(text) == true } }
            #expect(stage.current?.state == .running)
        }
    }
}

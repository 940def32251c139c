import Testing

@testable import Rollouts

/// All nodes here have clocks that differ by up to two hours.
@Suite struct RolloutPartitionTests {
    private static let zones = ["x", "x", "y", "y"]

    @Test(
        "if any node dies in any step, the others converge and it catches up on restart",
        arguments: 0...4
    )
    func deaths(step: Int) throws {
        for victim in ["a", "b", "c", "d"] {
            var stage = RolloutSimulation(zones: Self.zones)
            try stage.begin("good", watch: 12)
            stage.run { $0.current?.startedStepCount == step }
            stage.sync("a")
            let isExposed = step == 0 || stage.current?.updatedHosts.contains(victim) == true
            stage.nodes[victim]?.isAlive = false
            stage.settle()
            #expect(stage.served.count == 1)
            // A host that dies while it validates or serves the new revision may have died because of it.
            #expect(stage.served == [isExposed ? "" : "good"], "\(victim)")
            let served = stage.served
            stage.restart(victim)
            stage.settle()
            #expect(stage.served == served, "\(victim)")
        }
    }

    @Test("one of two concurrent rollouts wins everywhere")
    func twoAtOnce() throws {
        for seed in RolloutSimulation.seeds(5) {
            var stage = RolloutSimulation(zones: Self.zones, seed: seed)
            for name in stage.names { stage.nodes[name]?.side = name < "c" ? 0 : 1 }
            try stage.begin("one", at: "a", watch: 6, isAnnounced: false)
            try stage.begin("other", at: "d", watch: 6, isAnnounced: false)
            for name in stage.names { stage.nodes[name]?.side = 0 }
            stage.settle()
            #expect(stage.served == ["one"] || stage.served == ["other"], "seed \(seed)")
        }
    }

    @Test("after a partition the side with more commits wins, and on a tie the larger side", arguments: [1, 2])
    func rule(rolloutsOfSmallSide: Int) throws {
        var stage = RolloutSimulation(zones: Self.zones)
        try stage.rollOut("first")
        stage.nodes["a"]?.side = 1
        try stage.begin("large", at: "b", watch: 0)
        for _ in 0..<rolloutsOfSmallSide {
            try stage.begin("small", at: "a", watch: 0)
            stage.settle()
        }
        #expect(stage.served == ["small", "large"])
        stage.nodes["a"]?.side = 0
        stage.settle()
        #expect(stage.served == [rolloutsOfSmallSide == 1 ? "large" : "small"])
    }

    @Test("failed attempts do not help a side to win")
    func failedAttempts() throws {
        var stage = RolloutSimulation(traffic: .init(rate: 0))
        stage.harms["typo"] = .isInvalid(host: "c")
        try stage.rollOut("first")
        stage.nodes["c"]?.side = 1
        try stage.rollOut("large")
        try stage.rollOut("typo", "typo", "small", "typo", at: "c")
        stage.nodes["c"]?.side = 0
        stage.settle()
        // The latest attempt is the placeholder.
        #expect(stage.served == ["large"] && stage.current?.baseRevision?.bundleHash == "large")
    }

    @Test("a joining host never overrules the cluster, even with an older and longer history")
    func unrelatedHistory() throws {
        var stage = RolloutSimulation(traffic: .init(rate: 0))
        stage.nodes["c"]?.side = 1
        stage.nodes["c"]?.skew = 0
        try stage.rollOut("site", "second", "third", at: "c")
        try stage.rollOut("site")
        stage.nodes["c"]?.side = 0
        stage.settle()
        #expect(stage.served == ["site"] && stage.hosts(thatServed: "third") == ["c"])
    }

    @Test("a host that has missed more rollouts than the history holds catches up")
    func longAbsence() throws {
        var stage = RolloutSimulation(zones: ["", ""], traffic: .init(rate: 0))
        try stage.rollOut("first")
        stage.nodes["b"]?.side = 1
        for index in 1...15 { try stage.rollOut("\(index)") }
        stage.nodes["b"]?.side = 0
        stage.settle()
        #expect(stage.served == ["15"])
    }

    @Test("a rejection on one side rolls back the side that completed")
    func rejectionHolds() throws {
        var stage = RolloutSimulation(zones: Self.zones)
        try stage.begin("new", watch: 0)
        stage.run { $0.current?.startedStepCount == 2 }
        let last = try #require(stage.current?.hosts.last { $0 != "a" })
        stage.nodes[last]?.side = 1
        _ = stage.nodes[last]?.machine.abort(by: "ops", unixMilliseconds: 1)
        stage.settle()
        #expect(stage.served == ["new", ""])
        stage.nodes[last]?.side = 0
        stage.settle()
        #expect(stage.served == [""])
    }

    @Test("after random partitions, crashes and commands, all hosts converge on a harmless revision")
    func disorder() {
        for seed in RolloutSimulation.seeds(12) {
            var stage = RolloutSimulation(zones: Self.zones + ["z"], seed: seed)
            // One member is unreachable throughout.
            stage.nodes["e"]?.side = -1
            let names = ["a", "b", "c", "d"]
            for round in 0..<30 {
                let name = names[stage.draw(below: 4)]
                switch stage.draw(below: 6) {
                case 0:
                    let side = stage.draw(below: 2)
                    stage.nodes[name]?.side = side
                case 1: stage.nodes[name]?.isAlive = false
                case 2, 3: stage.restart(name)
                default:
                    guard stage.nodes[name]?.isAlive == true else { continue }
                    if round.isMultiple(of: 3) { stage.harms["\(round)"] = .fails(0.5) }
                    try? stage.begin("\(round)", at: name, watch: 8, isAnnounced: round.isMultiple(of: 2))
                }
                for _ in 0..<stage.draw(below: 10) { stage.tick() }
            }
            for name in names {
                if stage.nodes[name]?.isAlive == false { stage.restart(name) }
                stage.nodes[name]?.side = 0
            }
            stage.settle()
            let served = Set(names.map { stage.nodes[$0]?.status.servedRevision })
            #expect(served.count == 1 && stage.harms[served.first??.bundleHash ?? ""] == nil, "seed \(seed): \(served)")
            #expect(stage.nodes["e"]?.servedHashes == [])
        }
    }
}

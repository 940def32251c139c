import Rollouts
import Testing

@Suite struct RolloutInvariantTests {
    @Test("the guarantees hold under random commands, partitions, crashes, full disks and a joining host")
    func randomFaults() throws {
        var seedsByViolation: [String: [UInt64]] = [:]
        for seed in RolloutSimulation.seeds(40) {
            var scenario = try FaultScenario(seed: seed)
            scenario.run()
            for violation in scenario.violations { seedsByViolation[violation, default: []].append(seed) }
        }
        for (violation, seeds) in seedsByViolation {
            Issue.record("\(violation): \(seeds.count) seeds, starting with \(seeds.prefix(5))")
        }
    }
}

/// A random sequence of commands and faults, checked against its own record of what was committed.
private struct FaultScenario {
    private static let members = ["a", "b", "c"]
    private static let newcomer = "d"

    private(set) var violations: Set<String> = []
    private var stage: RolloutSimulation
    /// The number of commits that led to each revision; concurrent rollbacks can create the same revision twice.
    private var depths: [ConfigurationRevision?: Set<Int>] = [nil: [0]]
    private var rejected: Set<ConfigurationRevision?> = []
    /// Each node's stable revision at the last check, since its last restart.
    private var lastStable: [String: ConfigurationRevision] = [:]
    /// The bundle whose rollout an operator is following at each node.
    private var followed: [String: String] = [:]
    private var reportedAsFailed: Set<ConfigurationRevision?> = []

    init(seed: UInt64) throws {
        stage = RolloutSimulation(zones: ["x", "x", "y", "y"], traffic: .init(rate: 0), seed: seed)
        stage.nodes[Self.newcomer]?.side = -1
        stage.nodes[Self.newcomer]?.skew += 86_400_000
        try stage.rollOut("first")
        if seed.isMultiple(of: 2) { stage.harms["foreign"] = .isInvalid(host: Self.newcomer) }
        try stage.rollOut("foreign", "foreign", at: Self.newcomer)
    }

    mutating func run() {
        stage.faultRate = 0.01
        for round in 0..<20 {
            act(at: Self.members[stage.draw(below: 3)], hash: "\(round)")
            check()
            for _ in 0..<[0, 1, 3, 8, 8, 25][stage.draw(below: 6)] {
                stage.tick()
                check()
            }
        }
        stage.faultRate = 0
        // A rollout that is still running may crash one more host.
        for _ in 0..<2 {
            for name in stage.names { repair(name) }
            stage.settle()
            check()
        }
        require(stage.served.count == 1, "hosts did not converge")
        require(
            reportedAsFailed.isDisjoint(with: stage.nodes.values.map(\.status.servedRevision)),
            "a failed rollout returned"
        )
    }

    private mutating func require(_ condition: Bool, _ violation: String) {
        if !condition { violations.insert(violation) }
    }

    private func history(_ name: String) -> RolloutHistory { stage.nodes[name]?.machine.history ?? RolloutHistory() }

    private mutating func restart(_ name: String) {
        stage.restart(name)
        (lastStable[name], followed[name]) = (nil, nil)
    }

    private mutating func repair(_ name: String) {
        if stage.nodes[name]?.isAlive == false { restart(name) }
        stage.nodes[name]?.side = 0
        stage.nodes[name]?.isDiskFull = false
    }

    private mutating func act(at name: String, hash: String) {
        guard stage.nodes[name]?.isAlive == true else { return restart(name) }
        switch stage.draw(below: 16) {
        case 0, 1: stage.nodes[name]?.side ^= 1
        case 2, 3: for member in Self.members { repair(member) }
        case 4: stage.nodes[name]?.isAlive = false
        case 5: stage.nodes[name]?.isDiskFull = true
        case 6: repair(Self.newcomer)
        case 7, 8: rollBackTwice(at: name)
        case 9: _ = try? stage.rollBack(to: 1, at: name)
        case let kind:
            stage.harms[hash] = kind == 10 ? .isInvalid(host: name) : kind == 11 ? .exhaustsMemory : nil
            if (try? stage.begin(hash, at: name, watch: kind == 12 ? 2 : 0)) != nil { followed[name] = hash }
        }
    }

    private mutating func rollBackTwice(at name: String) {
        let faultRate = stage.faultRate
        stage.faultRate = 0
        defer { stage.faultRate = faultRate }
        for _ in 0..<2 { stage.sync(name) }
        let before = history(name)
        guard let hasChanged = try? stage.rollBack(at: name) else { return }
        let after = history(name)
        if hasChanged, before.latestAttempt?.state != .running {
            require(
                after.stableRevision?.bundleHash != before.stableRevision?.bundleHash,
                "a rollback did not take effect"
            )
        }
        _ = try? stage.rollBack(at: name)
        require(history(name) == after, "a repeated rollback changed something")
    }

    private mutating func check() {
        require(stage.crashedHosts.values.allSatisfy { $0.count == 1 }, "validation crashed several hosts")
        for rollout in stage.nodes.keys.sorted().flatMap({ history($0).rollouts.reversed() }) {
            if rollout.state == .rejected { rejected.insert(rollout.revision) }
            guard rollout.state == .done, let base = depths[rollout.baseRevision] else { continue }
            depths[rollout.revision, default: []].formUnion(base.map { $0 + 1 })
        }
        for name in Self.members {
            guard let node = stage.nodes[name] else { continue }
            let stable = node.machine.history.stableRevision
            require(stable != nil && stable?.bundleHash != "foreign", "a joining host overruled the cluster")
            require(
                depths[stable] != nil && stage.harms[stable?.bundleHash ?? ""] == nil,
                "an uncommitted revision is stable"
            )
            if let former = lastStable[name], former != stable, !rejected.contains(former) {
                require(
                    depths[stable]?.max() ?? 0 >= depths[former]?.min() ?? 0,
                    "an earlier commit replaced a later one"
                )
            }
            lastStable[name] = stable
            // The command reports the result once the node has stored it.
            guard let hash = followed[name],
                let rollout = node.disk.history.rollouts.last(where: { $0.revision.bundleHash == hash }),
                rollout.state != .running
            else { continue }
            followed[name] = nil
            if rollout.state != .done { reportedAsFailed.insert(rollout.revision) }
        }
    }
}

import Testing

/// Prints the table of `docs/development/single-active.md`, and checks what the manual promises of each setting.
@Suite("The settings of single_active.quorum under the same faults")
struct QuorumComparisonTests {
    @Test(arguments: QuorumComparison.Fault.allCases) func compare(fault: QuorumComparison.Fault) async {
        let layouts = SeedRunner.isSingleSeed ? [(3, 3)] : (2...5).flatMap { [($0, 2), ($0, 3)] }
        var cells: [String] = []
        for setting in QuorumSetting.allCases {
            var outcomes: [QuorumComparison.Outcome] = []
            for (hosts, servers) in layouts {
                for seed in SeedRunner.seeds(usually: 1).prefix(20) {
                    let seed = seed &* 100 &+ UInt64(10 * hosts + servers)
                    var run = QuorumComparison(setting, hosts: hosts, servers: servers, timing: .recipe, seed: seed)
                    let outcome = run.run(fault)
                    let counted = fault == .returnInPartition ? hosts - 1 : hosts
                    let isEven = counted.isMultiple(of: 2) && servers.isMultiple(of: 2)
                    let label: Comment = "\(setting), \(hosts) hosts, \(servers) servers, seed \(seed)"
                    #expect(!outcome.hasOverlap || fault.allowsOverlap(setting, isEven: isEven), label)
                    #expect(!outcome.isUnavailable || fault.allowsOutage(setting), label)
                    outcomes.append(outcome)
                    await Task.yield()
                }
            }
            cells.append("\(outcomes.count(where: \.hasOverlap)) / \(outcomes.count(where: \.isUnavailable))")
        }
        if !SeedRunner.isSingleSeed { print("| \(fault) | \(cells.joined(separator: " | ")) |") }
    }
}

extension QuorumComparison.Fault {
    /// Whether two writers are possible; `isEven` is set if both the hosts and the servers can be split in half.
    fileprivate func allowsOverlap(_ setting: QuorumSetting, isEven: Bool) -> Bool {
        switch (setting, self) {
        case (.majority, _), (_, .deadServers), (_, .deadHosts), (_, .deadHostsAndServers), (.unset, .pause): false
        case (.unset, .partition), (.unset, .restartInPartition), (.unset, .returnInPartition): isEven
        default: true
        }
    }

    fileprivate func allowsOutage(_ setting: QuorumSetting) -> Bool {
        switch self {
        case .deadServers: false
        case .pause, .deadHosts: setting == .majority
        default: true
        }
    }
}

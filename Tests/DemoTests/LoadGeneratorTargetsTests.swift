import Testing

@testable import Demo

@Suite("Demo load targets")
struct LoadGeneratorTargetsTests {
    private struct Counter: RandomNumberGenerator {
        var state: UInt64 = 7

        mutating func next() -> UInt64 {
            // SplitMix64.
            state &+= 0x9E37_79B9_7F4A_7C15
            var mixed = state
            mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
            mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
            return mixed ^ (mixed >> 31)
        }
    }

    private func firsts(_ targets: LoadGeneratorTargets, now: Duration) -> [Int] {
        var random = Counter()
        var counts = [0, 0, 0]
        for _ in 0..<10_000 { counts[targets.nodesToTry(now: now, using: &random)[0]] += 1 }
        return counts
    }

    @Test("the first node is chosen by share, and all are eventually tried")
    func shares() {
        let targets = LoadGeneratorTargets(shares: [80, 15, 5])
        let counts = firsts(targets, now: .zero)
        #expect((7_800...8_200).contains(counts[0]))
        #expect((1_350...1_650).contains(counts[1]))
        #expect((400...600).contains(counts[2]))
        var random = Counter()
        #expect(targets.nodesToTry(now: .zero, using: &random).sorted() == [0, 1, 2])
    }

    @Test("a node that refused is tried last for a while, and the others share its clients")
    func refused() {
        var targets = LoadGeneratorTargets(shares: [80, 15, 5])
        targets.recordConnectFailure(nodeIndex: 0, now: .seconds(1))
        let counts = firsts(targets, now: .seconds(1))
        #expect(counts[0] == 0)
        #expect((7_300...7_700).contains(counts[1]))
        var random = Counter()
        #expect(targets.nodesToTry(now: .seconds(1), using: &random).last == 0)
        #expect(firsts(targets, now: .seconds(1) + LoadGeneratorTargets.connectFailureBackoff)[0] > 0)
    }

    @Test("a node counts as killed until it restarts with a new generation")
    func killed() {
        var targets = LoadGeneratorTargets(shares: [80, 20])
        targets.apply(.ports([1_001, 1_002]))
        let generation = targets.targets[0].generation
        targets.apply(.kill(0))
        #expect(targets.targets.map(\.isKilled) == [true, false])
        targets.recordConnectFailure(nodeIndex: 0, now: .zero)
        targets.apply(.restarted(0, port: 1_003))
        #expect(targets.targets[0] == .init(clientShare: 80, port: 1_003, generation: generation + 1))
        #expect(targets.targets[1].port == 1_002)
    }

    @Test("commands for unknown nodes are ignored")
    func unknown() {
        var targets = LoadGeneratorTargets(shares: [1, 1])
        let before = targets.targets
        targets.apply(.kill(2))
        targets.apply(.restarted(5, port: 1))
        #expect(targets.targets == before)
    }

    @Test(
        "commands round-trip through their line format",
        arguments: [
            .ports([1, 65_535]), .kill(2), .restarted(1, port: 80), .rate(400), .startWindow,
            .batch(count: 9, rate: 30, seed: 7), .pause, .end,
        ]
            as [LoadGeneratorCommand]
    )
    func orders(order: LoadGeneratorCommand) {
        #expect(LoadGeneratorCommand(encodedLine: order.encodedLine) == order)
    }

    @Test(
        "a malformed command parses as nil",
        arguments: [
            "", "ports", "ports 0", "ports 65536", "kill", "kill -1", "back 1", "rate 0", "window 1", "batch 0 1 1",
            "batch 1 0 1", "go",
        ]
    )
    func noOrder(text: String) {
        #expect(LoadGeneratorCommand(encodedLine: text) == nil)
    }
}

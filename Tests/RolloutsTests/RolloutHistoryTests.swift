import Base
import Statistics
import Testing

@testable import Rollouts

@Suite struct RolloutHistoryTests {
    /// Draws copies of up to `count` rollouts, each at a random stage.
    private static func randomHistory(count: Int, using random: inout SeededRandomGenerator) -> RolloutHistory {
        var history = RolloutHistory()
        for index in 1...count where Bool.random(using: &random) {
            var rollout = Rollout()
            rollout.id = Rollout.makeID(generation: index / 3, flags: [], random: UInt64(index))
            rollout.revision = ConfigurationRevision(number: index / 2 + 1, bundleHash: "\(index % 7)")
            rollout.steps = [.init(["a"]), .init(["b"])]
            rollout.startedStepCount = .random(in: 0...2, using: &random)
            rollout.state = [.running, .done, .abandoned, .rejected].randomElement(using: &random) ?? .done
            rollout.times.ended = .random(in: 0...2, using: &random)
            history.merge([rollout])
        }
        return history
    }

    private static func merged(_ one: RolloutHistory, _ other: RolloutHistory) -> RolloutHistory {
        var result = one
        result.merge(other.rollouts.reversed())
        return result
    }

    @Test("merging is commutative and idempotent, and associative until old rollouts are removed", arguments: [10, 30])
    func mergeLaws(count: Int) {
        for seed in RolloutSimulation.seeds(200) {
            var random = SeededRandomGenerator(seed: seed)
            let all = (0..<3).map { _ in Self.randomHistory(count: count, using: &random) }
            let pair = Self.merged(all[0], all[1])
            #expect(pair == Self.merged(all[1], all[0]) && pair == Self.merged(pair, pair), "seed \(seed)")
            guard count <= RolloutHistory.maxRolloutCount else { continue }
            #expect(Self.merged(pair, all[2]) == Self.merged(all[0], Self.merged(all[1], all[2])), "seed \(seed)")
        }
    }

    @Test("a checkpoint detects any changed byte, and is compatible with a file that has only the history")
    func checkpoint() {
        var (random, checkpoint) = (SeededRandomGenerator(seed: 1), RolloutCheckpoint())
        checkpoint.history = Self.randomHistory(count: 6, using: &random)
        let (file, magic) = (checkpoint.encodedFile, Array("apus rollouts 1\n".utf8))
        #expect(RolloutCheckpoint(encodedFile: file) == checkpoint && RolloutCheckpoint(encodedFile: magic) == nil)
        #expect(
            RolloutCheckpoint(encodedFile: magic + BinaryPacker.encode(checkpoint.history))?.history
                == checkpoint.history
        )
        #expect(BinaryPacker.decode(RolloutHistory.self, in: Array(file.dropFirst(magic.count))) == checkpoint.history)
        for index in file.indices {
            var damaged = file
            damaged[index] ^= 1
            #expect(RolloutCheckpoint(encodedFile: damaged) == nil, "byte \(index)")
        }
    }
}

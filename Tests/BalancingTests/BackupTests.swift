import Balancing
import Base
import Testing

/// Backends that are used only when no other backend in the pool is available.
@Suite("Backups")
struct BackupTests {
    /// A table whose backends have these backup tiers and are up unless listed in `down`.
    private func table(_ algorithm: BalancingAlgorithm, backups: [Int], down: Set<Int> = []) -> PickTable {
        let backends = backups.enumerated().map { index, number in
            var backend = backend("backend-\(index)", isUsable: !down.contains(index), maxConnections: 1_000)
            backend.backupTier = number
            return backend
        }
        let tiers = BackupTiers(backends)
        return PickTable(algorithm: algorithm, backends: tiers.activeBackends, spares: tiers.standbyBackends)
    }

    /// The backends picked across many keys, excluding those already tried.
    private func picked(_ table: PickTable, tried: [Int] = []) -> Set<Int> {
        var random = FastGenerator(seed: 1)
        var set = TriedIndices()
        for index in tried { set.insert(index) }
        return Set(
            (0..<200 as Range<UInt64>).compactMap { key in
                guard case .backend(let index) = table.acquire(key: key, random: &random, tried: set) else {
                    return nil
                }
                table.release(index)
                return index
            }
        )
    }

    @Test("only the lowest tier that is up gets traffic", arguments: BalancingAlgorithm.allCases)
    func order(algorithm: BalancingAlgorithm) {
        let backups = [0, 1, 0, 2, 1]
        #expect(picked(table(algorithm, backups: backups)) == [0, 2])
        #expect(picked(table(algorithm, backups: backups, down: [0])) == [2])
        #expect(picked(table(algorithm, backups: backups, down: [0, 2])) == [1, 4])
        #expect(picked(table(algorithm, backups: backups, down: [0, 1, 2, 4])) == [3])
        #expect(picked(table(algorithm, backups: backups, down: [0, 1, 2, 3, 4])) == [])
    }

    @Test("a request moves to the next tier after trying all lower ones", arguments: BalancingAlgorithm.allCases)
    func nextTier(algorithm: BalancingAlgorithm) {
        let table = table(algorithm, backups: [0, 1, 0, 2])
        #expect(picked(table, tried: [0]) == [2])
        #expect(picked(table, tried: [0, 2]) == [1])
        #expect(picked(table, tried: [0, 1, 2]) == [3])
        #expect(picked(table, tried: [0, 1, 2, 3]) == [])
        var tried = TriedIndices()
        for index in [0, 1, 2] { tried.insert(index) }
        #expect(table.hasUntriedBackend(than: tried))
        tried.insert(3)
        #expect(!table.hasUntriedBackend(than: tried))
    }

    @Test("requests wait for full backends instead of using backups")
    func full() {
        let table = table(.leastConnections, backups: [0, 1])
        var random = FastGenerator(seed: 1)
        for _ in 0..<1_000 { #expect(table.acquire(key: 0, random: &random) == .backend(0)) }
        #expect(table.acquire(key: 0, random: &random) == .full)
    }

    @Test("a backup keeps its existing sessions")
    func sessions() {
        let table = table(.roundRobin, backups: [0, 1])
        #expect(!table.acceptsNewRequests(1))
        #expect(table.acquire(session: 1))
        #expect(table.load(1).inFlight == 1)
    }
}

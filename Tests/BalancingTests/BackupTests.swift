import Balancing
import Base
import Testing

/// Backends that are used only when no other backend in the pool is available.
@Suite("Backups")
struct BackupTests {
    /// A table whose backends have these backup tiers and are up unless listed in `down`.
    private func table(_ algorithm: BalancingAlgorithm, backups: [Int], down: Set<Int> = []) -> BackendSelectionTable {
        let backends = backups.enumerated().map { index, number in
            var backend = backend("backend-\(index)", isUsable: !down.contains(index), maxConnections: 1_000)
            backend.backupTier = number
            return backend
        }
        let tiers = BackupTiers(backends)
        return BackendSelectionTable(
            algorithm: algorithm,
            backends: tiers.activeBackends,
            spares: tiers.standbyBackends
        )
    }

    /// The backends picked across many keys, excluding those already tried.
    private func picked(_ table: BackendSelectionTable, tried: [Int] = []) -> Set<Int> {
        var random = FastRandomGenerator(seed: 1)
        var set = TriedBackendIndices()
        for index in tried { set.insertIfNotFull(index) }
        return Set(
            (0..<200 as Range<UInt64>).compactMap { key in
                guard case .backend(let index) = table.acquire(key: key, random: &random, tried: set) else {
                    return nil
                }
                table.release(backendAt: index)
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
        var tried = TriedBackendIndices()
        for index in [0, 1, 2] { tried.insertIfNotFull(index) }
        #expect(table.hasUntriedBackend(excluding: tried))
        tried.insertIfNotFull(3)
        #expect(!table.hasUntriedBackend(excluding: tried))
    }

    @Test("requests wait for full backends instead of using backups")
    func full() {
        let table = table(.leastConnections, backups: [0, 1])
        var random = FastRandomGenerator(seed: 1)
        for _ in 0..<1_000 { #expect(table.acquire(key: 0, random: &random) == .backend(0)) }
        #expect(table.acquire(key: 0, random: &random) == .full)
    }

    @Test("a backup keeps its existing sessions")
    func sessions() {
        let table = table(.roundRobin, backups: [0, 1])
        #expect(!table.acceptsNewRequests(1))
        #expect(table.acquire(stickyBackend: 1))
        #expect(table.load(ofBackend: 1).inFlight == 1)
    }
}

import Balancing
import Base
import Testing

@Suite struct SessionPickTests {
    private func backend(
        _ name: String,
        usable: Bool = true,
        weight: Int = 1,
        max: Int? = nil,
        keeps: Bool = false
    ) -> BackendSelectionTable.Backend {
        var backend = BackendSelectionTable.Backend(
            name: name,
            weight: weight,
            isUsable: usable,
            load: BackendLoad(),
            maxConnections: max
        )
        backend.servesStickySessions = keeps
        return backend
    }

    @Test func aSessionGetsItsBackendAndIsCounted() {
        let table = BackendSelectionTable(algorithm: .roundRobin, backends: [backend("a"), backend("b")])
        #expect(table.acquire(stickyBackend: 1))
        #expect(table.load(ofBackend: 1).inFlight == 1 && table.load(ofBackend: 0).inFlight == 0)
        #expect(!table.acquire(stickyBackend: 2) && !table.acquire(stickyBackend: -1))
    }

    @Test func aBackendThatWasTriedIsDownOrIsFullHasNoSessions() {
        let backends = [backend("a", usable: false), backend("b", max: 1), backend("c", weight: 0)]
        let table = BackendSelectionTable(algorithm: .roundRobin, backends: backends)
        var tried = TriedBackendIndices()
        tried.insertIfNotFull(1)
        #expect(
            !table.acquire(stickyBackend: 0) && !table.acquire(stickyBackend: 2)
                && !table.acquire(stickyBackend: 1, tried: tried)
        )
        #expect(table.acquire(stickyBackend: 1))
        #expect(!table.acquire(stickyBackend: 1))
    }

    @Test func aBackendThatTakesNothingNewKeepsItsSessionsWithinItsLimit() {
        let backends = [
            backend("a", usable: false, max: 2, keeps: true), backend("b"), backend("c", weight: 0, keeps: true),
        ]
        let table = BackendSelectionTable(algorithm: .roundRobin, backends: backends)
        #expect(table.acquire(stickyBackend: 0) && table.acquire(stickyBackend: 0) && !table.acquire(stickyBackend: 0))
        #expect(table.acquire(stickyBackend: 2))
        var random = FastRandomGenerator(seed: 1)
        for _ in 0..<10 { #expect(table.acquire(key: 0, random: &random) == .backend(1)) }
    }

    @Test func substitutesAreTheSameEverywhereAndSpreadByWeight() {
        let names = ["a", "b", "c"]
        let hashes = names.map { name in Array(name.utf8).withUnsafeBytes { XXH64.hash($0) } }
        let one = BackendSelectionTable(
            algorithm: .leastConnections,
            backends: zip(names, [1, 1, 2]).map { backend($0, weight: $1) }
        )
        let other = BackendSelectionTable(
            algorithm: .random,
            backends: zip(names, [1, 1, 2]).map { backend($0, weight: $1) }
        )
        let without = BackendSelectionTable(
            algorithm: .random,
            backends: [backend("a"), backend("b", usable: false), backend("c", weight: 2)]
        )
        var counts = [0, 0, 0]
        for key in 0..<4_000 {
            let pick = one.acquire(hashKey: UInt64(key), backendNameHashes: hashes)
            #expect(other.acquire(hashKey: UInt64(key), backendNameHashes: hashes) == pick)
            guard case .backend(let index) = pick else { continue }
            counts[index] += 1
            let second = without.acquire(hashKey: UInt64(key), backendNameHashes: hashes)
            // Only the missing backend's keys move.
            if index == 1 { #expect(second != pick) } else { #expect(second == pick) }
        }
        #expect(abs(counts[2] - 2_000) < 250 && abs(counts[0] - 1_000) < 250, "\(counts)")
    }

    @Test func substitutesHaveLimitsToo() {
        let hashes: [UInt64] = [1, 2]
        let table = BackendSelectionTable(algorithm: .random, backends: [backend("a", max: 1), backend("b", max: 1)])
        guard case .backend(let first) = table.acquire(hashKey: 7, backendNameHashes: hashes),
            case .backend(let second) = table.acquire(hashKey: 7, backendNameHashes: hashes)
        else {
            Issue.record("nobody was picked")
            return
        }
        #expect(first != second)
        #expect(table.acquire(hashKey: 7, backendNameHashes: hashes) == .full)
        let nobody = BackendSelectionTable(algorithm: .random, backends: [backend("a", usable: false)])
        #expect(nobody.acquire(hashKey: 7, backendNameHashes: [1]) == .none)
    }
}

import Statistics
import Testing

@Suite("The backends that count for --min-up")
struct MinUpTests {
    /// Returns a pool of backends named a, b and so on, with these backup levels.
    private func pool(_ levels: [Int?]) -> PoolReport {
        var pool = PoolReport()
        pool.backends = zip("abcd", levels).map { name, level in
            var backend = BackendReport()
            (backend.name, backend.backupLevel, backend.state, backend.weight) = ("\(name)", level, .up, 1)
            return backend
        }
        return pool
    }

    @Test func a_backup_counts_only_for_a_backend_that_is_alone_at_its_level() {
        #expect(pool([nil, 1]).upCount(afterDraining: ["a"]) == 1)
        #expect(pool([nil, nil, 1]).upCount(afterDraining: ["a"]) == 1)
        #expect(pool([nil, nil, 1]).upCount(afterDraining: ["a", "b"]) == 0)
        #expect(pool([nil, 1, 1, 2]).upCount(afterDraining: ["b"]) == 2)
    }

    @Test func a_self_drained_backend_is_still_configured_but_a_removed_one_is_not() {
        var pool = pool([nil, nil, 1])
        pool.backends[1].state = .draining
        #expect(pool.upCount(afterDraining: ["a"]) == 1)
        pool.backends[1].drainReason = "health check: 404"
        #expect(pool.upCount(afterDraining: ["a"]) == 0)
    }

    @Test func the_standbys_of_a_single_active_pool_count() {
        var pool = pool([nil, nil, 1])
        pool.active = ActiveBackendReport()
        #expect(pool.upCount(afterDraining: ["a"]) == 2)
    }

    @Test func the_reports_of_other_members_get_the_local_levels() {
        #expect(pool([nil, nil, nil]).withBackupLevels(of: pool([nil, nil, 1])).upCount(afterDraining: ["a"]) == 1)
    }
}

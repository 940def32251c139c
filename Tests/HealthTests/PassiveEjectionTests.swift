import Health
import Testing

/// The ejections of all backends of a pool.
private struct EjectingPool {
    let limits: PassiveEjection.Limits
    var backends: [PassiveEjection]

    var ejectedCount: Int { backends.count(where: \.isEjected) }
    var nextEvent: Duration? { backends.compactMap(\.ejectedUntil).min() }

    mutating func failuresReached(_ index: Int, now: Duration) -> PassiveEjection.Outcome {
        let isAllowed = ejectedCount < limits.maxEjected(of: backends.count)
        return backends[index].handleFailureThreshold(limits, mayEject: isAllowed, now: now)
    }

    mutating func tick(now: Duration) -> [Int] {
        backends.indices.filter { backends[$0].endIfExpired(now: now) }
    }
}

@Suite struct PassiveEjectionTests {
    private func pool(_ count: Int, percent: Int = 50, longest: Duration = .seconds(100)) -> EjectingPool {
        EjectingPool(
            limits: .init(baseDuration: .seconds(10), maxDuration: longest, maxEjectedPercent: percent),
            backends: Array(repeating: PassiveEjection(), count: count)
        )
    }

    @Test func an_ejected_backend_returns_after_the_base_time() {
        var pool = pool(4)
        #expect(pool.failuresReached(2, now: .seconds(5)) == .ejected(until: .seconds(15)))
        #expect(pool.backends[2].isEjected)
        #expect(pool.nextEvent == .seconds(15))
        #expect(pool.tick(now: .seconds(14.999)) == [])
        #expect(pool.tick(now: .seconds(15)) == [2])
        #expect(!pool.backends[2].isEjected)
        #expect(pool.nextEvent == nil)
        #expect(pool.tick(now: .seconds(16)) == [])
    }

    @Test func ejections_in_succession_grow_to_the_longest() {
        var pool = pool(2, longest: .seconds(35))
        var now = Duration.zero
        var lengths: [Duration] = []
        for _ in 0..<6 {
            guard case .ejected(let until) = pool.failuresReached(0, now: now) else { break }
            lengths.append(until - now)
            now = until
            #expect(pool.tick(now: now) == [0])
        }
        #expect(lengths == [10, 20, 30, 35, 35, 35].map { Duration.seconds($0) })
    }

    @Test(arguments: [(0, 40), (9, 40), (10, 30), (20, 20), (25, 20), (30, 10), (1000, 10)])
    func quiet_intervals_shorten_the_next_ejection(quiet: Int, length: Int) {
        var pool = pool(2)
        var now = Duration.zero
        for _ in 0..<3 {
            guard case .ejected(let until) = pool.failuresReached(0, now: now) else { break }
            now = until
            _ = pool.tick(now: now)
        }
        now += .seconds(quiet)
        #expect(pool.failuresReached(0, now: now) == .ejected(until: now + .seconds(length)))
    }

    @Test func after_ejections_at_the_longest_decay_begins_at_once() {
        var pool = pool(2, longest: .seconds(20))
        var now = Duration.zero
        for _ in 0..<50 {
            guard case .ejected(let until) = pool.failuresReached(0, now: now) else { break }
            now = until
            _ = pool.tick(now: now)
        }
        now += .seconds(20)
        #expect(pool.failuresReached(0, now: now) == .ejected(until: now + .seconds(10)))
    }

    @Test func a_check_ends_an_ejection_for_broken_connections_alone() {
        let limits = PassiveEjection.Limits(
            baseDuration: .seconds(10),
            maxDuration: .seconds(100),
            maxEjectedPercent: 50
        )
        for cause in [PassiveEjection.Cause.connections, .responses] {
            var ejection = PassiveEjection()
            _ = ejection.handleFailureThreshold(limits, mayEject: true, cause: cause, now: .zero)
            #expect(ejection.endEjectionOnPassingCheck(now: .seconds(1)) == (cause == .connections))
            #expect(ejection.isEjected == (cause == .responses))
        }
    }

    @Test(arguments: [(nil, false), (1, false), (3, true)])
    func a_check_ends_no_second_one_unless_a_request_has_succeeded_since(servedAt: Int?, isEnded: Bool) {
        let limits = PassiveEjection.Limits(
            baseDuration: .seconds(10),
            maxDuration: .seconds(100),
            maxEjectedPercent: 50
        )
        var ejection = PassiveEjection()
        _ = ejection.handleFailureThreshold(limits, mayEject: true, cause: .connections, now: .zero)
        #expect(ejection.endEjectionOnPassingCheck(now: .seconds(2)) == true)
        _ = ejection.handleFailureThreshold(
            limits,
            mayEject: true,
            cause: .connections,
            lastSuccessAt: servedAt.map { .seconds($0) },
            now: .seconds(4)
        )
        #expect(ejection.endEjectionOnPassingCheck(now: .seconds(5)) == isEnded)
    }

    @Test func an_ejected_backend_is_not_ejected_again() {
        var pool = pool(4)
        _ = pool.failuresReached(1, now: .zero)
        #expect(pool.failuresReached(1, now: .seconds(1)) == .alreadyEjected)
        #expect(pool.nextEvent == .seconds(10))
    }

    /// The arguments are the pool size, the percentage and the expected ejection limit.
    @Test(arguments: [(10, 50, 5), (10, 55, 5), (3, 50, 1), (3, 10, 1), (2, 1, 1), (5, 0, 0), (1, 100, 0), (4, 100, 4)])
    func only_a_part_of_the_pool_is_ejected(count: Int, percent: Int, expected: Int) {
        var pool = pool(count, percent: percent)
        let outcomes = (0..<count).map { pool.failuresReached($0, now: .zero) }
        let ejected = PassiveEjection.Outcome.ejected(until: .seconds(10))
        #expect(pool.limits.maxEjected(of: count) == expected)
        #expect(pool.ejectedCount == expected)
        #expect(outcomes == (0..<count).map { $0 < expected ? ejected : .limitReached })
    }

    @Test func a_return_makes_room_for_another() {
        var pool = pool(3)
        _ = pool.failuresReached(0, now: .zero)
        #expect(pool.failuresReached(1, now: .seconds(1)) == .limitReached)
        #expect(pool.tick(now: .seconds(10)) == [0])
        #expect(pool.failuresReached(1, now: .seconds(11)) == .ejected(until: .seconds(21)))
    }

    @Test func an_ejection_can_end_early_and_the_next_one_is_longer_all_the_same() {
        var pool = pool(3)
        _ = pool.failuresReached(0, now: .zero)
        let wasEjected = (0..<2).map { _ in pool.backends[0].endEjection(now: .seconds(4)) }
        #expect(wasEjected == [true, false])
        #expect(!pool.backends[0].isEjected && pool.nextEvent == nil)
        #expect(pool.failuresReached(0, now: .seconds(6)) == .ejected(until: .seconds(26)))
    }

    @Test func several_return_together_and_the_rest_later() {
        var pool = pool(6)
        for (index, time) in [(5, 0), (1, 1), (3, 9)] {
            _ = pool.failuresReached(index, now: .seconds(time))
        }
        #expect(pool.nextEvent == .seconds(10))
        #expect(pool.tick(now: .seconds(12)) == [1, 5])
        #expect(pool.nextEvent == .seconds(19))
    }
}

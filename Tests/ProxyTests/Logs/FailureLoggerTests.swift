import Routing
import TestTraits
import Testing

@testable import Proxy

@Suite("Rate limits of failure messages", .sockets)
struct FailureLoggerTests {
    private func counts(_ reason: LocalResponseReason = .noBackend, pools: Int = 1) -> ProxyFailureCountsByCause {
        var counts = ProxyFailureCountsByCause()
        for pool in 0..<pools { counts.add(reason, listener: "web", pool: "p\(pool)") }
        return counts
    }

    @Test("the first failure is logged at once, and later ones as a total per minute")
    func repeated() {
        var throttle = FailureLogger.Throttle()
        let logged = [0, 1, 59, 60].map { second in
            throttle.takeFailuresDueForLogging(adding: [self.counts(), self.counts()], now: .seconds(second)).values
                .map(\.count)
        }
        #expect(logged == [[2], [], [], [6]])
    }

    @Test("many different failures are bounded in memory and lines, and all are counted")
    func bounded() {
        var throttle = FailureLogger.Throttle()
        let counts = self.counts(pools: 1_000)
        #expect(counts.entries.count == ProxyFailureCountsByCause.maxDistinctFailureKinds + 1)
        var logged = throttle.takeFailuresDueForLogging(adding: [counts], now: .zero).values.map(\.count)
        #expect(logged.count == 20)
        for minute in 1...20 {
            logged += throttle.takeFailuresDueForLogging(adding: [], now: .seconds(60 * minute)).values.map(\.count)
        }
        #expect(logged.reduce(0, +) == 1_000)
    }

    @Test("deferred failures can be taken at shutdown, once")
    func shutdown() {
        var throttle = FailureLogger.Throttle()
        for second in 0..<4 { _ = throttle.takeFailuresDueForLogging(adding: [self.counts()], now: .seconds(second)) }
        let logged = (0..<2).map { _ in throttle.takeDeferredFailures().entries.values.map(\.count) }
        #expect(logged == [[3], []])
    }

    @Test("client errors are not logged")
    func clientErrors() {
        for reason in [LocalResponseReason.malformedRequest, .clientGone, .noRoute, .rateLimited] {
            #expect(self.counts(reason).entries.isEmpty)
        }
    }
}

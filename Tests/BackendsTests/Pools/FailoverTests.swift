import Base
import Health
import Logging
import NIOCore
import NIOEmbedded
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Backends

@Suite struct FailoverTests {
    private final class Fixture {
        let loop = EmbeddedEventLoop()
        let supervisor: PoolSupervisor
        var failover: PoolSnapshot.Failover { supervisor.snapshot.failover(fromBackend: 0) }

        init(_ keys: String) throws {
            let loop: any EventLoop = loop
            supervisor = PoolSupervisor(
                sharedPool: try Sample.supervisor("backends: ['127.0.0.1:1', '127.0.0.1:2'], \(keys)").sharedPool,
                dependencies: .init(
                    nodeName: "own",
                    zone: nil,
                    isClustered: true,
                    now: { .nanoseconds(loop.now.uptimeNanoseconds) }
                ),
                eventLoop: loop,
                logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
                seed: 1,
                previous: nil,
                loopCallbacks: .init(publishSnapshot: { _ in }, wakeQueuedRequests: {})
            )
            supervisor.start()
            for backend in supervisor.backends { backend.checker?.stop() }
            self.loop.advanceTime(by: .seconds(1))
        }

        deinit {
            supervisor.stop()
            loop.advanceTime(by: .seconds(60))
        }

        func respond(thenWait milliseconds: Int64) {
            var observation = BackendObservation()
            observation.respondedAt = loop.now.uptimeNanoseconds
            supervisor.record(observation, ofBackend: 0)
            loop.advanceTime(by: .milliseconds(milliseconds))
        }

        func markDown() {
            for index in [1, 0] {
                var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
                _ = history.record(isSuccess: index == 1)
                supervisor.applyCheckHistory(history, ofBackend: index, reason: "timeout")
            }
            loop.run()
        }
    }

    @Test(arguments: [("interval: 2s", true), ("interval: 500ms, unhealthy_threshold: 2", false)])
    func requests_stay_until_the_backend_is_silent(keys: String, failsQuickly: Bool) throws {
        let pool = try Fixture("health_check: {path: /, \(keys)}")
        pool.supervisor.backends[0].didFailCheckQuickly = failsQuickly
        pool.respond(thenWait: 100)
        pool.markDown()
        for _ in 0..<2 {
            pool.respond(thenWait: 1_900)
            #expect(pool.failover == .tunnels)
        }
        pool.loop.advanceTime(by: .milliseconds(100))
        #expect(pool.failover == .all)
    }

    @Test(
        arguments: [
            ("health_check: {path: /}", 3_000), ("health_check: {path: /}, strict_health: true", 1),
            ("health_check: {path: /, interval: 1m, timeout: 500ms, unhealthy_threshold: 1}", 500),
        ] as [(String, Int64)]
    )
    func requests_leave_at_once_if_the_backend_is_frozen_or_the_pool_is_strict(keys: String, silence: Int64) throws {
        let pool = try Fixture(keys)
        pool.respond(thenWait: silence)
        pool.markDown()
        #expect(pool.failover == .all)
    }

    @Test(arguments: [BackendFailure.status(503), .timeout])
    func a_backend_with_slow_checks_is_tried_again_after_error_statuses(failure: BackendFailure) throws {
        let pool = try Fixture("health_check: {path: /}")
        pool.markDown()
        var backend = pool.supervisor.backends[0]
        let (streak, rules) = (backend.sharedState.failureStreak, pool.supervisor.backendList.passiveHealthRules)
        func isUsableAfterCheck() -> Bool {
            backend.healthCheckEnded(timeoutPhase: .response, now: pool.supervisor.now())
            return backend.isUsableAsLastResort
        }
        streak.recordSuccess()
        #expect(isUsableAfterCheck())
        for request: UInt64 in 1...8 {
            _ = rules?.count(failure, in: streak, fingerprint: request &* 0x9E37_79B9_7F4A_7C15, now: .seconds(request))
        }
        backend.lastFailure = failure
        #expect((0..<4).map { _ in isUsableAfterCheck() } == [false, false, failure != .timeout, false])
    }
}

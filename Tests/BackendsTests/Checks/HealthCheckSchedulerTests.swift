import Base
import Glibc
import Health
import NIOCore
import NIOPosix
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import EventLoops

@Suite(.sockets, .timeLimit(.minutes(3))) struct HealthCheckSchedulerTests {
    private let eventLoop = MultiThreadedEventLoopGroup.singleton.next()

    private func checker(
        _ endpoint: Endpoint,
        _ pace: HealthCheckScheduler,
        kind: HealthCheck.Kind = .http(.init()),
        report: @escaping (HealthCheckStateMachine.CheckOutcome) -> Void
    ) -> HealthChecker {
        var check = HealthCheck.defaults
        check.kind = kind
        check.interval = .seconds(3_600)
        check.timeout = .seconds(600)
        let backend = SharedBackendState(Sample.backend("a", endpoint))
        return HealthChecker(
            eventLoop: self.eventLoop,
            scheduler: pace,
            backend: backend,
            check: check,
            seed: 1,
            reportOutcome: report
        )
    }

    @Test func simultaneously_due_checks_do_not_starve_other_tasks() async throws {
        let count = 2_000
        let port = try RefusingPort()
        defer { withExtendedLifetime(port) {} }
        let endpoint = Endpoint.ip("127.0.0.1", port: port.number)
        let (reports, continuation) = AsyncStream.makeStream(of: Int.self)
        let eventLoop = self.eventLoop
        let (waiting, checkers) = try await eventLoop.submit {
            let pace = HealthCheckScheduler(eventLoop: eventLoop)
            let checkers = (0..<count).map { number in
                self.checker(endpoint, pace) { _ in continuation.yield(number) }
            }
            for checker in checkers {
                checker.start()
                checker.checkNow()
            }
            #expect(pace.queuedCheckCount > 0)
            checkers[count - 1].stop()
            let turn = eventLoop.makePromise(of: Int.self)
            eventLoop.execute { turn.succeed(pace.queuedCheckCount) }
            return (turn.futureResult, checkers)
        }.get()
        // Another task runs before all checks have started.
        #expect(try await waiting.get() > 0)
        var checked: Set<Int> = []
        for await number in reports {
            #expect(checked.insert(number).inserted)
            if checked.count == count - 1 { break }
        }
        #expect(!checked.contains(count - 1), "it was stopped before its turn came")
        try await eventLoop.submit { for checker in checkers { checker.stop() } }.get()
    }

    /// Runs `body` on the event loop with the checker of a hung backend and a function that returns the results so far.
    private func withHungBackend(
        _ body: @escaping @Sendable (HealthChecker, () -> [HealthCheckStateMachine.Failure?]) -> Void
    ) async throws {
        let backend = try await ScriptedBackend(.hang)
        defer { withExtendedLifetime(backend) {} }
        let eventLoop = self.eventLoop
        let endpoint = backend.endpoint
        try await eventLoop.submit {
            var failures: [HealthCheckStateMachine.Failure?] = []
            let scheduler = HealthCheckScheduler(eventLoop: eventLoop)
            let checker = self.checker(endpoint, scheduler) { failures.append($0.failure) }
            checker.start()
            body(checker) { failures }
            checker.stop()
        }.get()
    }

    @Test("a process stall does not fail a backend's check", arguments: [false, true])
    func pause(isOver: Bool) async throws {
        try await self.withHungBackend { checker, failures in
            checker.checkNow()
            // Another check's deadline is missed, and then this one fires on time.
            checker.scheduler.detectProcessStall(timerDeadline: 0, now: .max)
            checker.deadlineReached(now: 0)
            #expect(failures().isEmpty)
            if isOver {
                checker.deadlineReached(now: 0)
                #expect(failures() == [.timeout])
            }
        }
    }

    @Test("a hung backend fails every check even if the process keeps stalling")
    func repeatedStalls() async throws {
        try await self.withHungBackend { checker, failures in
            for earlierChecks in 0...1 {
                checker.perform(checker.stateMachine.startDueCheck())
                for _ in 1...2 { checker.deadlineReached(now: .max) }
                #expect(failures().count == earlierChecks)
                checker.deadlineReached(now: .max)
                #expect(failures().dropFirst(earlierChecks) == [.timeout])
            }
        }
    }

    @Test func a_timely_response_counts_even_if_read_after_the_deadline() async throws {
        let listener = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        defer { listener.close() }
        // The test fails, and does not hang, when no connection or no request comes: accepted sockets have the same timeout.
        var patience = timeval(tv_sec: 20, tv_usec: 0)
        setsockopt(listener.descriptor, SOL_SOCKET, SO_RCVTIMEO, &patience, socklen_t(MemoryLayout<timeval>.size))
        let eventLoop = self.eventLoop
        try await eventLoop.submit {
            var failures: [HealthCheckStateMachine.Failure?] = []
            let pace = HealthCheckScheduler(eventLoop: eventLoop)
            let checker = self.checker(Endpoint(listener.localAddress), pace) { failures.append($0.failure) }
            checker.start()
            checker.checkNow()
            defer { checker.stop() }
            let peer = accept(listener.descriptor, nil, nil)
            defer { close(peer) }
            try #require(peer >= 0)
            pace.sockets.pollSocketEvents()
            var request = [UInt8](repeating: 0, count: 1_000)
            try #require(recv(peer, &request, request.count, 0) > 0)
            #expect(request.starts(with: "GET / HTTP/1.1\r\n".utf8))
            let response = "HTTP/1.1 200 OK\r\n\r\n"
            try #require(send(peer, response, response.utf8.count, CInt(MSG_NOSIGNAL)) == response.utf8.count)
            while StreamSocket.unacknowledgedBytes(peer) > 0 {}
            #expect(failures.isEmpty)
            checker.deadlineReached(now: 0)
            #expect(failures == [nil])
        }.get()
    }

    @Test("a connection reset before the first poll counts as established", arguments: [false, true])
    func reset(isRequest: Bool) async throws {
        let listener = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        defer { listener.close() }
        let eventLoop = self.eventLoop
        try await eventLoop.submit {
            var failures: [HealthCheckStateMachine.Failure?] = []
            let pace = HealthCheckScheduler(eventLoop: eventLoop)
            let kind = isRequest ? HealthCheck.Kind.http(.init()) : .tcp
            let checker = self.checker(Endpoint(listener.localAddress), pace, kind: kind) {
                failures.append($0.failure)
            }
            checker.start()
            checker.checkNow()
            defer { checker.stop() }
            var waiting = pollfd(fd: listener.descriptor, events: Int16(POLLIN), revents: 0)
            try #require(poll(&waiting, 1, 60_000) == 1)
            let peer = try #require(try StreamSocket.accept(from: listener.descriptor))
            StreamSocket.resetOnClose(peer.socket)
            close(peer.socket)
            while failures.isEmpty { pace.sockets.pollSocketEvents() }
            #expect(failures == [isRequest ? .invalidResponse : nil])
        }.get()
    }

    @Test(
        "checks due within 40 ms are batched, never early, and short delays are unchanged"
    )
    func steps() {
        let now: UInt64 = 123_456_789_000
        let delays = [2_000, 2_003, 2_009].map { Duration.milliseconds($0) }
        let times = Set(delays.map { $0 + HealthCheckScheduler.extraDelayUntilNextBatch(after: $0, now: now) })
        #expect(times.count == 1)
        #expect(delays.allSatisfy { HealthCheckScheduler.extraDelayUntilNextBatch(after: $0, now: now) > .zero })
        #expect(HealthCheckScheduler.extraDelayUntilNextBatch(after: .milliseconds(999), now: now) == .zero)
    }
}

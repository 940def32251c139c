import Base
import EventLoops
import Health
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

@Suite(.sockets, .timeLimit(.minutes(3))) struct HealthCheckerTests {
    private let group = MultiThreadedEventLoopGroup.singleton

    // MARK: Outcomes

    @Test func an_expected_status_makes_a_backend_up() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 204 No Content\r\n\r\n"))
        let results = try await self.conclusions(of: backend, statuses: [200...200, 204...299], count: 2)
        #expect(results.map(\.failure) == [nil, nil])
        #expect(results.map(\.transition) == [.becameUp, .unchanged])
        #expect(results.map(\.checkID) == [1, 2])
    }

    @Test func any_other_status_makes_it_down() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 503 Busy\r\n\r\n"))
        let results = try await self.conclusions(of: backend, count: 2)
        #expect(results.map(\.failure) == [.status(503), .status(503)])
        #expect(results.first?.transition == .becameDown)
    }

    @Test func interim_responses_do_not_count() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\n"))
        #expect(try await self.conclusions(of: backend).map(\.failure) == [nil])
    }

    @Test func a_refused_connection_is_a_failure() async throws {
        let port = try RefusingPort()
        defer { withExtendedLifetime(port) {} }
        let results = try await self.conclusions(of: .ip("127.0.0.1", port: port.number), kind: .tcp, count: 2)
        #expect(results.map(\.failure) == [.connect, .connect])
    }

    @Test func a_hanging_backend_times_out() async throws {
        let backend = try await ScriptedBackend(.hang)
        let results = try await self.conclusions(of: backend, timeout: .milliseconds(50), count: 2)
        #expect(results.map(\.failure) == [.timeout, .timeout])
        // Its connections are not left open.
        #expect(await backend.untilConnectionsEnded(2))
    }

    @Test func a_partial_response_times_out() async throws {
        let backend = try await ScriptedBackend(.sendAndHang("HTTP/1.1 200 OK\r\nServer"))
        #expect(try await self.conclusions(of: backend, timeout: .milliseconds(50)).map(\.failure) == [.timeout])
    }

    @Test func garbage_is_an_invalid_response() async throws {
        let backend = try await ScriptedBackend(.respond("220 smtp.example ESMTP\r\n"))
        #expect(try await self.conclusions(of: backend).map(\.failure) == [.invalidResponse])
    }

    @Test func a_close_without_a_response_fails() async throws {
        let backend = try await ScriptedBackend(.close)
        #expect(try await self.conclusions(of: backend).map(\.failure) == [.invalidResponse])
    }

    @Test func a_tcp_check_connects_and_sends_nothing() async throws {
        let backend = try await ScriptedBackend(.hang)
        #expect(try await self.conclusions(of: backend.endpoint, kind: .tcp, count: 2).map(\.failure) == [nil, nil])
        #expect(backend.received == "")
    }

    @Test func a_backend_that_comes_back_is_up_again() async throws {
        let backend = try await ScriptedBackend(
            .respond("HTTP/1.1 500 No\r\n\r\n"),
            then: .respond("HTTP/1.1 200 OK\r\n\r\n")
        )
        let results = try await self.conclusions(of: backend, count: 3)
        #expect(results.map(\.transition) == [.becameDown, .becameUp, .unchanged])
    }

    @Test func a_host_name_that_is_not_resolved_is_a_failure() async throws {
        let results = try await self.conclusions(of: .host("backend.invalid", port: 80), kind: .tcp)
        #expect(results.map(\.failure) == [.connect])
    }

    @Test func a_unix_socket_is_checked_like_a_port() async throws {
        let directory = try TemporaryDirectory()
        defer { withExtendedLifetime(directory) {} }
        let path = directory.file("backend")
        let missing = try await self.conclusions(of: .unix(path), kind: .http(.init()))
        #expect(missing.map(\.failure) == [.connect])
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\n"), socket: path)
        #expect(try await self.conclusions(of: backend, count: 2).map(\.failure) == [nil, nil])
        #expect(backend.accepted >= 2)
    }

    // MARK: Requests

    @Test func the_request_names_path_and_host() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\n"))
        let kind = HealthCheck.Kind.http(.init(path: "/up?x", host: "a.test"))
        _ = try await self.conclusions(of: backend.endpoint, kind: kind)
        let request = "GET /up?x HTTP/1.1\r\nHost: a.test\r\nUser-Agent: apus\r\nConnection: close\r\n\r\n"
        #expect(backend.received.hasPrefix(request))
    }

    @Test func method_and_header_fields_are_the_configured_ones() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\n"))
        var request = HealthCheck.Request(host: "a.test")
        request.method = "POST"
        request.headers = [.init(name: "X-A", value: "b c"), .init(name: "user-agent", value: "probe")]
        _ = try await self.conclusions(of: backend.endpoint, kind: .http(request))
        let head = "POST / HTTP/1.1\r\nHost: a.test\r\nX-A: b c\r\nuser-agent: probe\r\nContent-Length: 0\r\n"
        #expect(backend.received.hasPrefix("\(head)Connection: close\r\n\r\n"))
    }

    @Test func a_head_response_needs_no_body() async throws {
        let backend = try await ScriptedBackend(.sendAndHang("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n"))
        var request = HealthCheck.Request()
        request.method = "HEAD"
        #expect(try await self.conclusions(of: backend.endpoint, kind: .http(request)).map(\.failure) == [nil])
    }

    @Test func the_host_is_the_backends_address_unless_configured() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\n"))
        _ = try await self.conclusions(of: backend)
        #expect(backend.received.contains("\r\nHost: \(backend.endpoint.text)\r\n"))
    }

    @Test func a_text_check_sends_and_expects_custom_bytes() async throws {
        let backend = try await ScriptedBackend(.respond("+PONG\r\n"))
        let ping = HealthCheck.Step.send(Array("PING\r\n\r\n".utf8))
        let kind = HealthCheck.Kind.steps([ping, .expect(.regex("PONG"))])
        #expect(try await self.conclusions(of: backend.endpoint, kind: kind).map(\.failure) == [nil])
        #expect(backend.received.hasPrefix("PING\r\n\r\n"))
        let other = HealthCheck.Kind.steps([ping, .expect(.regex("OK"))])
        #expect(try await self.conclusions(of: backend.endpoint, kind: other).map(\.failure) == [.invalidResponse])
    }

    @Test func a_wrong_response_on_an_open_connection_is_no_timeout() async throws {
        let backend = try await ScriptedBackend(.hang)
        let eventLoop = self.group.next()
        var check = HealthCheck.defaults
        check.kind = .steps([.send(Array("ROLE\r\n\r\n".utf8)), .expect(.regex("primary"))])
        check.timeout = .seconds(600)
        let checker = try await eventLoop.submit { [check] in
            let checker = self.checker(backend.endpoint, check, eventLoop) { _ in }
            checker.start()
            return checker
        }.get()
        #expect(await backend.untilReceived("\r\n\r\n"))
        try await eventLoop.submit {
            checker.handler?.read(ByteBuffer(string: "replica"))
            checker.checkTimedOut(checkID: 1)
            checker.stop()
        }.get()
        #expect(checker.lastTimeoutPhase == nil)
        #expect(checker.failureReason == "unexpected response")
    }

    @Test func a_check_can_use_a_different_port() async throws {
        let checkedBackend = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\n"))
        guard case .ip(_, let port) = checkedBackend.endpoint else { return }
        // Nothing listens on the backend's regular port.
        let kind = HealthCheck.Kind.http(.init())
        let results = try await self.conclusions(of: .ip("127.0.0.1", port: 1), kind: kind, port: port)
        #expect(results.map(\.failure) == [nil])
        #expect(checkedBackend.received.contains("\r\nHost: 127.0.0.1:\(port)\r\n"))
    }

    @Test func a_check_can_run_before_its_interval_ends() async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 503 Busy\r\n\r\n"))
        let eventLoop = self.group.next()
        var check = HealthCheck.defaults
        check.interval = .seconds(86_400)
        check.unhealthyThreshold = 10_000_000
        let (reports, continuation) = AsyncStream.makeStream(of: HealthCheckStateMachine.CheckOutcome.self)
        let checker = try await eventLoop.submit { [check] in
            let checker = self.checker(backend.endpoint, check, eventLoop) { continuation.yield($0) }
            checker.start()
            checker.checkNow()
            return checker
        }.get()
        var numbers: [UInt64] = []
        for await report in reports {
            numbers.append(report.checkID)
            if numbers.count == 3 { break }
            try await eventLoop.submit { checker.scheduleFastRecheck() }.get()
        }
        #expect(numbers == [1, 2, 3])
        try await eventLoop.submit { checker.stop() }.get()
        #expect(backend.accepted == 3)
    }

    @Test func a_stopped_checker_reports_nothing() async throws {
        let backend = try await ScriptedBackend(.hang)
        let eventLoop = self.group.next()
        let counted = NIOLockedValueBox(0)
        // Nothing but the stop may end the check, however long this test waits for a thread.
        var check = HealthCheck.defaults
        check.timeout = .seconds(600)
        let checker = try await eventLoop.submit { [check] in
            let checker = self.checker(backend.endpoint, check, eventLoop) { _ in
                counted.withLockedValue { $0 += 1 }
            }
            checker.start()
            return checker
        }.get()
        #expect(await backend.untilReceived("\r\n\r\n"))
        try await eventLoop.submit { checker.stop() }.get()
        #expect(await backend.untilConnectionsEnded(1))
        try await eventLoop.submit {}.get()
        #expect(counted.withLockedValue { $0 } == 0)
    }

    @Test("a check timer that fires late does not count as a backend timeout", arguments: [false, true])
    func missed(isPunctualAtLast: Bool) async throws {
        let backend = try await ScriptedBackend(.respond("HTTP/1.1 200 OK\r\n\r\n"))
        let eventLoop = self.group.next()
        var check = HealthCheck.defaults
        check.timeout = .seconds(600)
        let (reports, continuation) = AsyncStream.makeStream(of: HealthCheckStateMachine.CheckOutcome.self)
        let checker = try await eventLoop.submit { [check] in
            let checker = self.checker(backend.endpoint, check, eventLoop) { continuation.yield($0) }
            checker.start()
            checker.checkNow()
            checker.deadlineReached(now: .max)
            if isPunctualAtLast { checker.deadlineReached(now: 0) }
            return checker
        }.get()
        for await report in reports {
            #expect(report.failure == (isPunctualAtLast ? .timeout : nil))
            break
        }
        try await eventLoop.submit { checker.stop() }.get()
    }

    // MARK: Running a checker

    private func checker(
        _ endpoint: Endpoint,
        _ check: HealthCheck,
        _ eventLoop: any EventLoop,
        report: @escaping (HealthCheckStateMachine.CheckOutcome) -> Void
    ) -> HealthChecker {
        let backend = SharedBackendState(Sample.backend("a", endpoint))
        return HealthChecker(
            eventLoop: eventLoop,
            scheduler: HealthCheckScheduler(eventLoop: eventLoop),
            backend: backend,
            check: check,
            target: check.port.map(HealthCheck.Target.port),
            script: try? HealthCheckScript(check),
            seed: 1,
            reportOutcome: report
        )
    }

    private func conclusions(
        of backend: ScriptedBackend,
        statuses: [ClosedRange<Int>] = [200...200],
        timeout: Duration = .seconds(10),
        count: Int = 1
    ) async throws -> [HealthCheckStateMachine.CheckOutcome] {
        let kind = HealthCheck.Kind.http(.init(expectedStatuses: statuses))
        return try await self.conclusions(of: backend.endpoint, kind: kind, timeout: timeout, count: count)
    }

    /// The outcomes of the first checks.
    private func conclusions(
        of endpoint: Endpoint,
        kind: HealthCheck.Kind,
        port: Int? = nil,
        timeout: Duration = .seconds(10),
        count: Int = 1
    ) async throws -> [HealthCheckStateMachine.CheckOutcome] {
        let eventLoop = self.group.next()
        var check = HealthCheck.defaults
        check.kind = kind
        check.port = port
        check.timeout = timeout
        check.interval = .milliseconds(1)
        let (stream, continuation) = AsyncStream.makeStream(of: HealthCheckStateMachine.CheckOutcome.self)
        let checker = try await eventLoop.submit { [check] in
            let checker = self.checker(endpoint, check, eventLoop) { continuation.yield($0) }
            checker.start()
            return checker
        }.get()
        var results: [HealthCheckStateMachine.CheckOutcome] = []
        for await conclusion in stream {
            results.append(conclusion)
            if results.count == count { break }
        }
        try await eventLoop.submit { checker.stop() }.get()
        return results
    }
}

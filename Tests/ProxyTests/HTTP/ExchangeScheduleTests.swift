import Balancing
import Base
import Glibc
import HTTPWire
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import EventLoops
@testable import Proxy

/// Runs exchanges under random schedules of client, backend, timer and operator events.
///
/// Invariants: each backend slot is released once, no request gets two responses, none is lost while its client waits,
/// only retriable requests reach two backends, and no attempt starts at a backend that is down or draining. Clients that
/// have left hold nothing, except for a complete POST until its response head.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct ExchangeScheduleTests {
    private static let pools = [
        "",
        ", keepalive: 0",
        ", response_buffering: true, max_connections: 2",
        ", response_buffering: true, request_buffering: true, retries: {per_try_timeout: 1s, hedge: true}",
        ", max_connections: 2, queue: {limit: 3, timeout: 2s}",
        ", retries: {on: [503, connect_failure, reset], per_try_timeout: 1s, hedge: true}",
        ", retries: {on: [503], per_try_timeout: 1s}, abort_on_close: true",
        ", request_buffering: true, timeouts: {response: 3s, idle: 5s, keepalive: 1s}",
        ", strict_health: true, health_check: {path: /}, request_buffering: true",
        ", strict_health: true, health_check: {path: /}, max_connections: 2, retries: {on: [503, connect_failure]}",
    ]

    @Test(arguments: Simulations.cases(0..<24))
    func schedules(part: Int) throws {
        let pools = try Self.pools.map { try ProxyHarness.configuration($0) }
        for number in 0..<100 {
            let seed = UInt64(part * 100 + number)
            var schedule = try Schedule(seed: seed, pools: pools)
            try schedule.run()
            for failure in schedule.violations { Issue.record("seed \(seed): \(failure)") }
            if !schedule.violations.isEmpty { return }
        }
    }

    /// One random schedule and the violations that it found.
    private struct Schedule {
        /// A simulated client and its outstanding requests.
        struct Client {
            let wire: FakeConnection
            /// Numbers of its requests, the oldest first.
            var requests: [Int] = []
            /// The unsent body bytes of the last request.
            var bodyLeft = 0
            /// Whether the client has closed or half-closed its connection.
            var hasClosed = false
        }

        /// A backend connection and the requests received on it.
        struct Backend {
            let wire: FakeConnection
            var heads = 0
            var responseCount = 0
        }

        private let harness: ProxyHarness
        private let memory: SimulatedMemory
        private let pools: [Configuration]
        private var random: FastRandomGenerator
        private var clients: [Client] = []
        private var backends: [Backend] = []
        /// For each request, whether it may be repeated and how many backends received it.
        private var requests: [(mayRepeat: Bool, sent: Int)] = []
        private(set) var violations: [String] = []

        init(seed: UInt64, pools: [Configuration]) throws {
            self.random = FastRandomGenerator(seed: seed)
            self.pools = pools
            self.harness = try ProxyHarness(pools[Int(seed) % pools.count])
            self.memory = SimulatedMemory(self.harness, mebibytes: 4, percent: 10)
        }

        mutating func run() throws {
            for _ in 0..<40 {
                // Reloads matter most when another change follows while the same requests are running.
                for _ in 0..<(self.random.chance(8) ? 3 : 0) { try self.checkingAttempts { try $0.operatorActs() } }
                try self.checkingAttempts { try $0.step() }
            }
            if self.random.chance(30) { self.disconnectClients() }
            try self.finish()
            self.check()
        }

        /// Runs one action, and checks that it starts no attempt at a backend that the current pool excludes.
        private mutating func checkingAttempts(of action: (inout Self) throws -> Void) throws {
            let (inFlight, connects) = (self.harness.inFlight, self.harness.connector.pendingConnects)
            try action(&self)
            self.harness.settle()
            self.collectBackendRequests()
            let opened = self.harness.connector.pendingConnects.filter { new in
                !connects.contains { $0.wire === new.wire }
            }
            for (index, backend) in self.harness.supervisor().backends.enumerated()
            where backend.isDown || backend.overrides.isDraining {
                if self.harness.inFlight[index] > inFlight[index] || opened.contains(where: { $0.port == index + 1 }) {
                    self.violations.append("an attempt started at backend \(index), which is \(backend.state)")
                }
            }
        }

        private mutating func step() throws {
            switch self.random.nextIntBelow(20) {
            case 0..<3: self.clients.append(Client(wire: try self.harness.client()))
            case 3..<8: self.clientActs()
            case 8..<11: if let wire = try self.harness.accept() { self.backends.append(Backend(wire: wire)) }
            case 11: self.harness.refuse()
            case 12..<17: self.backendActs()
            case 17: self.memory.use(percent: self.random.element([10, 79, 84]))
            default: self.harness.advanceTime(.milliseconds(self.random.nextIntBelow(1_500)))
            }
        }

        private mutating func clientActs() {
            guard !self.clients.isEmpty else { return }
            let index = self.random.nextIntBelow(self.clients.count)
            let wire = self.clients[index].wire
            switch self.random.nextIntBelow(12) {
            case 0: wire.pause()
            case 1, 2: wire.resume()
            case 3:
                wire.fail(IOError(errnoCode: ECONNRESET, reason: "recv"))
                self.clients[index].hasClosed = true
            case 4:
                wire.finish()
                self.clients[index].hasClosed = true
            default: if !self.clients[index].hasClosed { self.sendRequest(index) }
            }
        }

        /// Sends a request, or the next part of the one before.
        private mutating func sendRequest(_ index: Int) {
            let wire = self.clients[index].wire
            guard self.clients[index].bodyLeft == 0 else {
                let count = 1 + self.random.nextIntBelow(self.clients[index].bodyLeft)
                self.clients[index].bodyLeft -= count
                wire.send(String(repeating: "x", count: count))
                return
            }
            let (number, isPost) = (self.requests.count, self.random.chance(40))
            let size = isPost ? self.random.nextIntBelow(20) : 0
            self.requests.append((mayRepeat: !isPost, sent: 0))
            self.clients[index].requests.append(number)
            self.clients[index].bodyLeft = size
            let length = isPost ? "Content-Length: \(size)\r\n" : ""
            wire.send("\(isPost ? "POST" : "GET") /\(number) HTTP/1.1\r\nHost: a\r\n\(length)\r\n")
        }

        private mutating func backendActs() {
            guard !self.backends.isEmpty else { return }
            let index = self.random.nextIntBelow(self.backends.count)
            let wire = self.backends[index].wire
            let hasPendingRequest = self.backends[index].responseCount < self.backends[index].heads
            switch self.random.nextIntBelow(14) {
            case 0: wire.close()
            case 1: wire.finish()
            case 2: wire.pause()
            case 3, 4: wire.resume()
            // A partial head, followed by a timeout or a close.
            case 5 where hasPendingRequest: wire.send("HTTP/1.1 200")
            case 6 where hasPendingRequest: self.respond(index, "HTTP/1.1 503 Busy\r\nContent-Length: 1\r\n\r\nb")
            case 7 where hasPendingRequest: self.respond(index, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\npart")
            case 8 where hasPendingRequest:
                self.respond(index, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
            case 9 where hasPendingRequest, 10 where hasPendingRequest:
                // A slow client receives only the first part, so that the rest may be buffered.
                if self.random.chance(50) { for client in self.clients { client.wire.pause() } }
                self.respond(index, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r")
                wire.send("\n1\r\nb\r\n")
                wire.send(self.random.element(["0\r\n\r\n", "0\r\n\r\nextra", "invalid\r\n", "0"]))
            case _ where hasPendingRequest: self.respond(index, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
            default: break
            }
        }

        private mutating func respond(_ index: Int, _ text: String) {
            self.backends[index].responseCount += 1
            self.backends[index].wire.send(text)
        }

        private mutating func operatorActs() throws {
            switch self.random.nextIntBelow(3) {
            case 0: try self.harness.reload(self.random.element(self.pools))
            case 1: self.harness.publish(down: Set((0..<3).filter { _ in self.random.chance(30) }))
            default: self.harness.drain((0..<3).filter { _ in self.random.chance(30) })
            }
        }

        private mutating func collectBackendRequests() {
            for index in self.backends.indices {
                let text = self.backends[index].wire.takeText()
                for line in text.split(separator: "\r\n") where line.hasSuffix(" HTTP/1.1") {
                    self.backends[index].heads += 1
                    let path = line.split(separator: " ").dropFirst().first?.dropFirst()
                    if let number = path.flatMap({ Int($0) }) { self.requests[number].sent += 1 }
                }
            }
            if self.harness.inFlight.contains(where: { $0 < 0 }) {
                self.violations.append("a place was given back twice")
            }
        }

        /// Checks that everything is freed without the help of a backend or a timeout.
        private mutating func disconnectClients() {
            for client in self.clients { client.wire.close() }
            self.harness.settle()
            for client in self.harness.worker.clients.connections(where: \.isDetached) {
                if client.exchange?.method == .post, client.exchange?.stateMachine.response == .pending { continue }
                self.violations.append("a request outlives its client for no reason")
            }
            self.harness.worker.clients.capacity.halfClosedClients.evictAll()
            self.harness.settle()
            self.violations += self.harness.heldResources.map { "\($0) after the clients have left" }
        }

        /// Runs all remaining exchanges to completion or timeout.
        private mutating func finish() throws {
            for client in self.clients { client.wire.resume() }
            for backend in self.backends { backend.wire.resume() }
            self.harness.publish(down: [])
            self.harness.drain([])
            for _ in 0..<8 {
                while let wire = try self.harness.accept() { self.backends.append(Backend(wire: wire)) }
                self.collectBackendRequests()
                for index in self.backends.indices where self.backends[index].responseCount < self.backends[index].heads
                {
                    self.respond(index, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
                }
                self.harness.advanceTime(.seconds(20), step: .milliseconds(200))
                self.collectBackendRequests()
            }
        }

        private mutating func check() {
            if self.harness.inFlight != [0, 0, 0] {
                self.violations.append("in flight at the end: \(self.harness.inFlight)")
            }
            if self.harness.worker.inFlightCount != 0 {
                self.violations.append("\(self.harness.worker.inFlightCount) exchanges are left")
            }
            for client in self.clients {
                let responses = client.wire.text.components(of: "HTTP/1.1 ")
                let count = client.requests.count
                if responses > count { self.violations.append("\(responses) responses to \(count) requests") }
                // An open connection must have a response for every request.
                if !client.wire.isClosed, !client.hasClosed, client.bodyLeft == 0, responses < count {
                    self.violations.append("\(responses) responses to \(count) requests on an open connection")
                }
            }
            for (number, request) in self.requests.enumerated() where request.sent > (request.mayRepeat ? 5 : 1) {
                self.violations.append("request \(number) was sent \(request.sent) times")
            }
            self.disconnectClients()
            self.harness.end()
        }
    }
}

extension String {
    /// Counts the occurrences of a substring.
    fileprivate func components(of text: String) -> Int { self.ranges(of: text).count }
}

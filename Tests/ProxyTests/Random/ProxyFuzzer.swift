import Balancing
import Base
import EventLoops
import NIOConcurrencyHelpers
import TestGenerators
import TestSupport

@testable import ApusConfiguration
@testable import Backends
@testable import ClientLimits
@testable import Proxy
@testable import Routing

/// Fuzzes a node with random configurations, matching requests, reloads in every phase and misbehaving backends.
///
/// Invariants: each request gets one well-formed response or its connection closes, nothing leaks, and only configured
/// pools receive mirrored requests.
struct ProxyFuzzer {
    /// The outcome counts of a run.
    struct Counters {
        /// Requests that clients have sent, and those that a backend has seen.
        var (requested, reached) = (0, 0)
        /// Local error responses, by reason.
        var reasons: [String: Int] = [:]
        /// Completed reloads.
        var reloads = 0

        mutating func add(_ other: Self) {
            self.requested += other.requested
            self.reached += other.reached
            self.reloads += other.reloads
            self.reasons.merge(other.reasons, uniquingKeysWith: +)
        }
    }

    private let harness: ProxyHarness
    private let configurations: [Configuration]
    private var clients: [FuzzClient] = []
    private var backends: [FuzzBackend] = []
    private var reload: HarnessReload?
    /// Every pool that has existed, since requests may still be in flight on replaced ones.
    private var pools: [SharedPoolState] = []
    /// The pools that any configuration mirrors to.
    private let mirrors: Set<String>
    private(set) var counters = Counters()
    private(set) var violations: [String] = []

    init(_ configurations: [Configuration]) throws {
        let configurations = configurations.map(Self.withUniquePorts)
        self.configurations = configurations
        self.mirrors = Set(
            configurations.flatMap { configuration in
                configuration.listeners.flatMap(\.routes).compactMap(\.mirror).map {
                    configuration.pools[$0.poolIndex].name
                }
            }
        )
        self.harness = try ProxyHarness(configurations[0])
        self.notePools()
    }

    /// Gives each pool distinct ports, so that a connection's port identifies its pool.
    private static func withUniquePorts(_ configuration: Configuration) -> Configuration {
        var configuration = configuration
        for index in configuration.pools.indices {
            let base = 100 * (configuration.pools[index].name.utf8.first.map { Int($0) - 0x60 } ?? 0)
            for slot in configuration.pools[index].backends.indices {
                guard case .ip(let host, let port) = configuration.pools[index].backends[slot].address else {
                    continue
                }
                configuration.pools[index].backends[slot].address = .ip(host, port: base + port)
            }
        }
        return configuration
    }

    private mutating func notePools() {
        for pool in self.harness.server.state.withLockedValue({ $0.pools })
        where !self.pools.contains(where: { $0 === pool }) {
            self.pools.append(pool)
        }
    }

    /// Runs the given number of steps, then lets everything finish.
    mutating func run(steps: Int, _ generator: inout FuzzInputGenerator) throws {
        for _ in 0..<steps where self.violations.isEmpty {
            try self.step(&generator)
            self.readPeers()
        }
        guard self.violations.isEmpty else { return }
        try self.finish()
        self.check()
    }

    // MARK: Steps

    private mutating func step(_ generator: inout FuzzInputGenerator) throws {
        switch generator.below(40) {
        case 0..<2: try self.connect(&generator)
        case 2..<16: self.clientActs(&generator)
        case 16..<21: try self.accept()
        case 21 where generator.chance(50): self.harness.refuse()
        case 22..<33:
            if let backend = self.backends.isEmpty ? nil : generator.element(self.backends) { backend.act(&generator) }
        case 33: self.harness.advanceTime(.milliseconds(generator.below(300)))
        case 34 where generator.chance(20):
            self.harness.advanceTime(.seconds(generator.below(100)), step: .milliseconds(500))
        case 34: self.harness.awaitAuthResults()
        case 35, 36: self.advanceReload(&generator)
        case 37 where self.reload == nil:
            let pools = self.harness.worker.pools
            let pool = generator.below(pools.count)
            let down = (0..<pools[pool].backends.count).filter { _ in generator.chance(40) }
            self.harness.publish(down: Set(down), of: pool)
        default: if self.reload != nil { self.harness.resumeTasks() }
        }
        self.harness.settle()
    }

    private mutating func connect(_ generator: inout FuzzInputGenerator) throws {
        let listener = generator.below(self.harness.worker.listeners.count)
        let settings = self.harness.worker.listeners[listener].current.settings
        let isFramed = settings.isHTTP2Enabled && generator.chance(30)
        self.clients.append(FuzzClient(try self.harness.client(to: listener), to: settings.name, isFramed: isFramed))
    }

    private mutating func clientActs(_ generator: inout FuzzInputGenerator) {
        guard let client = self.clients.isEmpty ? nil : generator.element(self.clients) else { return }
        switch generator.below(40) {
        case 0: client.wire.pause()
        case 1, 2: client.wire.resume()
        case 3: client.disconnect(isOrderly: generator.chance(50))
        default:
            guard !client.sendNextPart(), client.canSend(&generator) else { return }
            // A few clients still target the previous configuration.
            let present = self.harness.server.state.withLockedValue { $0.configuration }
            let configuration = generator.chance(90) ? present : generator.element(self.configurations)
            guard let listener = configuration.listeners.first(where: { $0.name == client.listener }) else { return }
            client.send(RandomRequest(for: listener, &generator), number: self.counters.requested, &generator)
            self.counters.requested += 1
        }
    }

    private mutating func accept() throws {
        guard let port = self.harness.connector.pendingConnects.first?.port, let wire = try self.harness.accept() else {
            return
        }
        self.backends.append(FuzzBackend(wire, port: port))
    }

    /// Starts or advances a reload, sometimes running it to completion.
    private mutating func advanceReload(_ generator: inout FuzzInputGenerator) {
        let reload = self.reload ?? self.harness.beginReload(generator.element(self.configurations))
        self.reload = reload
        let isWhole = generator.chance(70)
        repeat { self.harness.resumeTasks() } while isWhole && reload.isInProgress
    }

    /// Reads the data that clients and backends have received.
    private mutating func readPeers() {
        if let reload, !reload.isInProgress {
            self.reload = nil
            self.counters.reloads += 1
            self.notePools()
            if let error = reload.error { self.violations.append("reload: \(error)") }
        }
        for client in self.clients {
            client.read()
            self.violations += client.violations(isOver: false)
        }
        for backend in self.backends {
            backend.read()
            self.violations += backend.violations
        }
        for load in self.pools.flatMap(\.backendList.backends).map(\.load) where load.inFlight < 0 {
            self.violations.append("a place was given back twice")
        }
    }

    // MARK: Finishing

    /// Responds to requests until none are left.
    private mutating func finish() throws {
        while self.reload != nil {
            self.harness.resumeTasks()
            self.readPeers()
        }
        for client in self.clients {
            client.wire.resume()
            while client.sendNextPart() {}
        }
        for pool in self.harness.worker.pools.indices { self.harness.publish(down: [], of: pool) }
        try self.respondToAll()
        // A silent backend may hold its requests for hours if the configuration allows it.
        for backend in self.backends { backend.wire.close() }
        try self.respondToAll()
        // No switchover or first health check ends here, so each request that awaits one has to time out.
        for _ in 0..<self.counters.requested {
            let held = self.harness.worker.pools.first { $0.snapshot.hold != nil && $0.shared.queuedRequestCount > 0 }
            guard let timeout = held?.shared.configuration.queue.timeout else { break }
            self.harness.advanceTime(timeout, step: timeout / 100)
            try self.respondToAll()
        }
        for client in self.clients { self.violations += client.violations(isOver: true) }
        if !self.violations.isEmpty { self.violations.append(self.state) }
        for client in self.clients { client.wire.close() }
        self.harness.settle()
        try self.respondToAll()
    }

    /// Responds for so long that two calls outlast the longest `retries.wait`.
    private mutating func respondToAll() throws {
        for _ in 0..<31 {
            while !self.harness.connector.pendingConnects.isEmpty { try self.accept() }
            self.readPeers()
            for backend in self.backends where !backend.wire.isClosed {
                backend.wire.resume()
                while backend.hasPendingRequest { backend.respond(RandomResponse.plain) }
            }
            self.harness.advanceTime(.seconds(1), step: .milliseconds(100))
            self.readPeers()
        }
    }

    /// A description of the node's remaining work, for failure messages.
    private var state: String {
        let pools = self.harness.worker.pools.map { pool in
            "\(pool.settings.name): \(pool.backends.map(\.shared.load.inFlight)) in flight, \(pool.shared.queuedRequestCount) waiting"
        }
        return "\(self.harness.worker.inFlightCount) exchanges; \(pools.joined(separator: "; "))"
    }

    /// Checks for leaked resources.
    private mutating func check() {
        let worker = self.harness.worker
        func expectNone(_ count: Int, _ what: String) {
            if count != 0 { self.violations.append("\(count) \(what) at the end") }
        }
        self.violations += self.harness.heldResources.map { "\($0) at the end" }
        for pool in self.pools {
            let name = pool.settings.name
            expectNone(
                pool.backendList.backends.reduce(0) { $0 + abs($1.load.inFlight) },
                "requests in flight in \(name)"
            )
            expectNone(pool.requestSlots?.count ?? 0, "slots of \(name)")
            expectNone(pool.queuedRequestCount, "requests that wait for \(name)")
        }
        for pool in worker.pools where pool.metrics.mirroredRequests > 0 && !self.mirrors.contains(pool.settings.name) {
            self.violations.append(
                "\(pool.metrics.mirroredRequests) copies to \(pool.settings.name), which no route mirrors to"
            )
        }
        self.counters.reached = self.backends.reduce(into: Set<String>()) { $0.formUnion($1.seen) }.count
        for reason in LocalResponseReason.allCases {
            let slot = Int(reason.rawValue)
            let count =
                worker.pools.flatMap(\.metrics.errorsByReason.entries).reduce(0) {
                    $1.number == slot ? $0 + $1.count : $0
                }
                + worker.listeners.map(\.metrics.errorsByReason).reduce(0) { $0 + $1[slot] }
            if count > 0 { self.counters.reasons["\(reason.name)", default: 0] += Int(count) }
        }
        self.harness.end()
    }
}

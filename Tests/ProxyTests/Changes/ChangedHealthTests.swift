import Balancing
import Base
import Gossip
import Health
import NIOConcurrencyHelpers
import NIOCore
import Statistics
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import Proxy

@Suite("Health and overrides while a pool's backends change", .sockets, .timeLimit(.minutes(3)))
struct ChangedHealthTests {
    private let check = ", health_check: {path: /health, interval: 10m, timeout: 9m}"

    @Test("a new backend is checked before it gets traffic, and other checks are unaffected")
    func checkedFirst() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        let held = ", health_check: {path: /held, interval: 10m, timeout: 9m}"
        one.release()
        try await DynamicPoolServer.run([one.backend()], keys: held) { node in
            let checker = try await node.supervise { $0.backends[0].checker.map { ObjectIdentifier($0) } }
            await node.change([two.backend(), one.backend()])
            try await two.waitForRequests("/held")
            let client = try await node.client()
            for _ in 0..<4 { #expect(try await client.get() == "one") }
            #expect(try await node.report("127.0.0.1:\(two.port)")?.state == .unchecked)
            two.release()
            try await node.until("127.0.0.1:\(two.port)", is: .up)
            #expect(Set([try await client.get(), try await client.get()]) == ["one", "two"])
            for _ in 0..<20 {
                await node.change([one.backend()])
                await node.change([one.backend("other"), one.backend()])
            }
            #expect(try await node.supervise { $0.backends[1].checker.map { ObjectIdentifier($0) } } == checker)
            // One initial check, plus one each time it was added under another name.
            try await one.waitForRequests("/held", 2)
            #expect(try await node.report("127.0.0.1:\(one.port)")?.counts.healthCheckSuccesses == 1)
        }
    }

    @Test("a new backend gets traffic and a check immediately if no other is usable")
    func loneNewcomer() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        let held = ", critical: true, health_check: {path: /held, interval: 10m, timeout: 9m}"
        one.release()
        try await DynamicPoolServer.run([one.backend()], keys: held) { node in
            await node.change([two.backend()])
            #expect(try await node.client().get() == "two")
            // Its health is still unknown.
            #expect(node.server.criticalPoolsDown == ["main"])
            try await two.waitForRequests("/held")
            two.release()
            while node.server.criticalPoolsDown != [] { await Task.yield() }
        }
    }

    @Test("a backend added to an active pool uses slow start", arguments: [true, false])
    func ramps(isChecked: Bool) async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        let keys = ", slow_start: {window: 1h}\(isChecked ? self.check : "")"
        try await DynamicPoolServer.run([one.backend()], keys: keys) { node in
            #expect(try await node.supervise { $0.slowStartFactor(ofBackend: 0, now: $0.now()) } == 1)
            await node.change([one.backend(), two.backend()])
            try await node.until("127.0.0.1:\(two.port)", is: .up)
            let warmth = try await node.supervise { supervisor in
                (0..<2).map { supervisor.slowStartFactor(ofBackend: $0, now: supervisor.now()) }
            }
            #expect(warmth == [1, SlowStartRamp.minWeightFactor])
        }
    }

    @Test("an empty pool responds with an error and is not ready")
    func empty() async throws {
        let one = try await NamedServer("one")
        try await DynamicPoolServer.run([], keys: ", critical: true") { node in
            let client = try await node.client()
            let response = try await client.response()
            #expect(response.hasPrefix("HTTP/1.1 503 ") && response.contains("destination_unavailable"))
            #expect(node.server.criticalPoolsDown == ["main"])
            await node.change([one.backend()])
            #expect(try await client.get() == "one")
            #expect(node.server.criticalPoolsDown == [])
            await node.change([])
            #expect(try await client.response().hasPrefix("HTTP/1.1 503 "))
            #expect(node.server.criticalPoolsDown == ["main"])
            #expect(try await node.report().removedBackendCounts.requests == 1)
            #expect(try await node.report().countsAfterRemoval.requests == 0)
        }
    }

    @Test("every algorithm handles an empty pool", arguments: Pool.Algorithm.allCases)
    func emptyAlgorithms(algorithm: Pool.Algorithm) async throws {
        let one = try await NamedServer("one")
        let keys = """
            , algorithm: \(algorithm.rawValue), max_connections: 10, slow_start: {}, panic_threshold: 50\(self.check)
            """
        try await DynamicPoolServer.run([], keys: keys, more: "cluster: {address: \"127.0.0.1:0\", insecure: true}") {
            node in
            #expect(try await node.client().response().hasPrefix("HTTP/1.1 503 "))
            _ = try await node.server.controlLoop.submit { node.server.clusterBridge.makeLoadReport(at: .seconds(1)) }
                .get()
            await node.change([one.backend()])
            #expect(try await node.client().get() == "one")
            await node.change([])
            #expect(try await node.client().response().hasPrefix("HTTP/1.1 503 "))
        }
    }

    @Test("an override on an entry applies to all its addresses, and one on an address takes precedence")
    func entries() async throws {
        func backend(_ port: Int) -> Pool.Backend {
            var backend = Sample.backend("127.0.0.1:\(port)", .ip("127.0.0.1", port: port))
            backend.parentEntryName = "app:80"
            return backend
        }
        func backendOverride(_ name: String, _ property: BackendOverride.Property, _ value: UInt32) -> BackendOverride {
            let subject = BackendOverride.Subject(pool: "main", backend: name, property: property)
            return BackendOverride(
                subject: subject,
                value: value,
                time: HybridTime(milliseconds: 1),
                originNodeName: "lb-1"
            )
        }
        try await DynamicPoolServer.run([backend(1), backend(2)]) { node in
            let overrides = [
                backendOverride("app:80", .weight, 7), backendOverride("127.0.0.1:2", .weight, 3),
                backendOverride("app:80", .drain, 1),
                backendOverride("127.0.0.1:3", .drain, 0),
            ]
            try await node.server.controlLoop.submit { node.server.clusterBridge.apply(overrides) }.get()
            #expect(try await node.report().backends.map(\.weight) == [7, 3])
            #expect(try await node.report().backends.map(\.state) == [.draining, .draining])
            #expect(try await node.report().backends.map(\.configuredEntryName) == ["app:80", "app:80"])
            // Overrides also apply to new and re-added backends.
            await node.change([backend(3)])
            #expect(try await node.report().backends.map(\.weight) == [7])
            #expect(try await node.report().backends.map(\.state) == [.up])
            await node.change([backend(2), backend(3)])
            #expect(try await node.report().backends.map(\.weight) == [3, 7])
            #expect(try await node.report().backends.map(\.state) == [.draining, .up])
        }
    }

    @Test("a drain follows a server that becomes its hostname's only address", arguments: [1, 2])
    func soleAddress(port: Int) async throws {
        var sole = Sample.backend("app:\(port)", .host("app", port: port))
        sole.resolvedAddresses = [.ip("127.0.0.1", port: port)]
        let drain = BackendOverride(
            subject: .init(pool: "main", backend: "127.0.0.1:1", property: .drain),
            value: 1,
            time: HybridTime(milliseconds: 1),
            originNodeName: "lb-1"
        )
        let cluster = "cluster: {address: \"127.0.0.1:0\", insecure: true}"
        let before = Sample.backend("127.0.0.1:1", .ip("127.0.0.1", port: 1))
        try await DynamicPoolServer.run([before], more: cluster) { [sole] node in
            try await node.server.controlLoop.submit { node.server.clusterBridge.apply([drain]) }.get()
            await node.change([sole])
            #expect(try await node.report().backends.map(\.state) == [port == 1 ? .draining : .up])
            // Members keep an override while a load report lists its backend.
            let load = try await node.server.controlLoop.submit {
                node.server.clusterBridge.makeLoadReport(at: .seconds(1))
            }.get()
            let key = GossipKeyHasher.backendKey("127.0.0.1:1", inPool: "main")
            #expect(load.essentialCounts.contains { $0.key == key } == (port == 1))
        }
    }

    @Test("pool totals never decrease when backends change")
    func sums() async throws {
        let servers = [try await NamedServer("one"), try await NamedServer("two"), try await NamedServer("three")]
        try await DynamicPoolServer.run([servers[0].backend()]) { node in
            let client = try await node.client()
            for number in 1...12 {
                #expect(["one", "two", "three"].contains(try await client.get()))
                await node.change([servers[number % 3].backend(), servers[(number + 1) % 3].backend()])
                let pool = try await node.report()
                #expect(pool.responsesByStatus["200"] == number)
                #expect(pool.backends.reduce(pool.removedBackendCounts.requests) { $0 + $1.counts.requests } == number)
            }
        }
    }

    @Test("a backend's last success time survives a change")
    func lastSuccess() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        try await DynamicPoolServer.run([one.backend()]) { node in
            #expect(try await node.report().backends.map(\.lastSuccessUnixSeconds) == [nil])
            #expect(try await node.client().get() == "one")
            let time = try #require(await node.report().backends[0].lastSuccessUnixSeconds)
            // Seconds since 1970.
            #expect((1_700_000_000..<10_000_000_000).contains(time))
            await node.change([two.backend(), one.backend()])
            #expect(try await node.report().backends.map(\.lastSuccessUnixSeconds) == [nil, time])
        }
    }

    @Test("failures of requests from before a change count against a remaining backend")
    func ejection() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        let keys = ", passive_health: {consecutive_failures: 1, base_ejection: 1h, max_ejection: 1h}"
        try await DynamicPoolServer.run([one.backend(), two.backend()], keys: keys) { node in
            let shared = try await node.supervise { $0.backendList.backends[1] }
            await node.change([two.backend(), one.backend()])
            let pool = try await node.supervise { $0.sharedPool }
            pool.failureThresholdReached(backend: shared, lastFailure: .timeout)
            try await node.until("127.0.0.1:\(two.port)", is: .down)
            #expect(try await node.report("127.0.0.1:\(one.port)")?.state == .up)
            await node.change([one.backend(), two.backend()])
            #expect(try await node.report().backends.map(\.state) == [.up, .down])
        }
    }
}

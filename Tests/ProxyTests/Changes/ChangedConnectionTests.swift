import Balancing
import Base
import Health
import NIOConcurrencyHelpers
import NIOCore
import Statistics
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import EventLoops
@testable import Proxy

@Suite("Connections while a pool's backends change", .sockets, .timeLimit(.minutes(3)))
struct ChangedConnectionTests {
    @Test("connections to remaining backends are reused, whatever their new index")
    func stay() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        try await DynamicPoolServer.run([one.backend()]) { node in
            let client = try await node.client()
            #expect(try await client.get() == "one")
            for _ in 0..<5 {
                await node.change([two.backend(), one.backend()])
                #expect(Set([try await client.get(), try await client.get()]) == ["one", "two"])
                await node.change([one.backend()])
                #expect(try await client.get() == "one")
            }
            #expect(one.accepted == 1)
            // Connections to a removed backend are not reused.
            #expect(two.accepted == 5)
            try await two.waitForClosedConnections(5)
        }
    }

    @Test("a connection that becomes idle after a change is pooled")
    func comesFree() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        try await DynamicPoolServer.run([one.backend()]) { node in
            let client = try await node.client()
            let response = client.send("/held")
            try await one.waitForRequests("/held")
            await node.change([two.backend(), one.backend()])
            await node.change([one.backend()])
            one.release()
            #expect(try await response.get().hasSuffix("one"))
            #expect(try await client.get() == "one")
            #expect(one.accepted == 1)
        }
    }

    @Test("a removed backend finishes its requests and gets no new ones")
    func leaves() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        try await DynamicPoolServer.run([one.backend()]) { node in
            let (client, other) = (try await node.client(), try await node.client())
            let response = client.send("/held")
            try await one.waitForRequests("/held")
            await node.change([two.backend()])
            for _ in 0..<4 { #expect(try await other.get() == "two") }
            let leaving = try await node.report("127.0.0.1:\(one.port)")
            #expect(leaving?.state == .draining && leaving?.inFlight.local == 1 && leaving?.weight == 0)
            one.release()
            #expect(try await response.get().hasSuffix("one"))
            try await one.waitForClosedConnections(1)
            #expect(try await node.report("127.0.0.1:\(one.port)") == nil)
            #expect(try await client.get() == "two")
        }
    }

    @Test("a re-added backend keeps its in-flight count")
    func returns() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        try await DynamicPoolServer.run([one.backend()]) { node in
            let client = try await node.client()
            let response = client.send("/held")
            try await one.waitForRequests("/held")
            await node.change([two.backend()])
            await node.change([two.backend(), one.backend()])
            let backend = try await node.report("127.0.0.1:\(one.port)")
            #expect(backend?.state == .up && backend?.inFlight.local == 1)
            one.release()
            #expect(try await response.get().hasSuffix("one"))
            #expect(try await node.report("127.0.0.1:\(one.port)")?.inFlight.local == 0)
        }
    }

    @Test("mirrored requests keep using the same connection")
    func mirrors() async throws {
        let (main, shadow) = (try await NamedServer("main"), try await NamedServer("shadow"))
        let other = try await NamedServer("other")
        let routes = ", routes: [{pool: front, mirror: {pool: main}}]"
        let front = "  front: {backends: [\"127.0.0.1:\(main.port)\"]}"
        try await DynamicPoolServer.run([shadow.backend()], listener: routes, more: front) { node in
            let client = try await node.client()
            for number in 1...4 {
                #expect(try await client.get("/\(number)") == "main")
                try await shadow.waitForRequests("/\(number)")
                // Wait for the mirror's response, or the next mirrored request opens a new connection.
                while try await node.supervise({ $0.backendList.backends[0].load.inFlight }) > 0 { await Task.yield() }
                var idle = other.backend()
                idle.weight = 0
                await node.change(number % 2 == 0 ? [shadow.backend()] : [shadow.backend(), idle])
            }
            #expect(shadow.accepted == 1)
        }
    }

    @Test("a backend's old address gets no more requests, and other backends keep their connections")
    func moves() async throws {
        let old = try await NamedServer("old", host: "127.0.0.1")
        let secondHost = unusedLoopbackAddress()
        let new = try await NamedServer("new", host: secondHost, port: old.port)
        let other = try await NamedServer("other")
        func app(_ host: String) -> Pool.Backend {
            var backend = Sample.backend("app", .host("app.test", port: old.port))
            backend.resolvedAddresses = [.ip(host, port: old.port)]
            return backend
        }
        try await DynamicPoolServer.run([app("127.0.0.1"), other.backend()]) { node in
            let client = try await node.client()
            #expect(Set([try await client.get(), try await client.get()]) == ["old", "other"])
            await node.change([app(secondHost), other.backend()])
            #expect(Set([try await client.get(), try await client.get()]) == ["new", "other"])
            try await old.waitForClosedConnections(1)
            #expect(other.accepted == 1 && new.accepted == 1)
        }
    }

    @Test("discovery is notified once about an unreachable backend, despite many failures")
    func failures() async throws {
        let reported = NIOLockedValueBox<[String]>([])
        let reservation = try RefusingPort()
        defer { withExtendedLifetime(reservation) {} }
        let port = reservation.number
        var gone = Sample.backend("gone", .host("gone.test", port: port))
        gone.resolvedAddresses = [.ip("127.0.0.1", port: port)]
        let backend = SharedBackendState(gone, poolName: "main") { pool, backend in
            reported.withLockedValue { $0.append("\(pool)/\(backend ?? "")") }
        }
        for now in [5, 6, 1_000_000_004, 1_000_000_005, 1_000_000_006] as [UInt64] {
            backend.reportUnreachable(now: now)
        }
        #expect(reported.withLockedValue { $0 } == ["main/gone", "main/gone"])
        reported.withLockedValue { $0 = [] }
        try await DynamicPoolServer.run(
            [gone],
            failedToConnect: { pool, backend in reported.withLockedValue { $0.append("\(pool)/\(backend ?? "")") } }
        ) { node async throws in
            #expect(try await node.client().response().hasPrefix("HTTP/1.1 502 "))
        }
        #expect(reported.withLockedValue { $0 }.first == "main/gone")
    }
}

import Backends
import TestSupport
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct DepartedClientTests {
    /// Sends a GET for host `a` over HTTP/2, with the default windows.
    private func http2Request(_ harness: ProxyHarness) throws -> FakeConnection {
        let client = try harness.client()
        let get = Frame(type: Frame.Kind.headers, flags: 5, stream: 1, payload: [0x82, 0x86, 0x84, 1, 1, 0x61])
        client.send(Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8) + Frame(type: Frame.Kind.settings).bytes + get.bytes)
        harness.settle()
        return client
    }

    @Test(arguments: [true, false], [1, 100, 300])
    func a_half_closed_http2_client_gets_only_what_its_window_allows(closesFirst: Bool, kibibytes: Int) throws {
        try TwoSites.run { sites, harness in
            let client = try self.http2Request(harness)
            let backend = try #require(try harness.accept())
            if closesFirst { client.finish() }
            harness.settle()
            sites.send(
                "HTTP/1.1 200 OK\r\nContent-Length: \((kibibytes << 10) + 3)\r\n\r\n",
                TwoSites.body(kibibytes: kibibytes),
                "end",
                from: backend
            )
            client.finish()
            harness.settle()
            #expect(client.text.contains("end") == (kibibytes == 1))
            #expect(harness.heldResources == [])
        }
    }

    @Test func a_half_closed_client_is_probed_and_leaves_a_full_listener() throws {
        try TwoSites.run(listener: ", max_connections: 1") { _, harness in
            let client = try self.http2Request(harness)
            try harness.accept()
            client.finish()
            harness.settle()
            for _ in 0..<2 {
                _ = client.takeBytes()
                harness.advanceTime(.seconds(1))
                #expect(client.bytes.starts(with: [0, 0, 8, Frame.Kind.ping]) && !client.isClosed)
            }
            harness.worker.listeners[0].current.settings.concurrencyLimits.connectionLimiter.acquire()
            harness.advanceTime(.seconds(1))
            #expect(client.isClosed && harness.heldResources == [])
        }
    }

    @Test(arguments: ["HTTP/2", "body", "pipelined"], [", max_connections: 1", ", abort_on_close: true"])
    func a_later_close_is_noticed(kind: String, keys: String) throws {
        try TwoSites.run(pools: keys) { sites, harness in
            _ = try sites.request()
            let rest = kind == "body" ? "Content-Length: 2\r\n\r\nab" : "\r\nGET /next"
            let client = try kind == "HTTP/2" ? self.http2Request(harness) : sites.request(method: "POST", rest: rest)
            while try harness.accept() != nil {}
            #expect(harness.worker.inFlightCount == 2)
            client.finish()
            harness.settle()
            #expect(harness.worker.inFlightCount == 1 && client.isClosed)
        }
    }

    @Test(
        arguments: [(", max_requests: 3", ""), (", max_connections: 3", ""), ("", ", max_requests: 3")],
        [false, true]
    )
    func the_oldest_half_closed_client_gives_way(limit: (node: String, listener: String), isHTTP2: Bool) throws {
        try TwoSites.run(listener: limit.listener, node: limit.node) { sites, harness in
            let clients = try [
                sites.request(), isHTTP2 ? self.http2Request(harness) : sites.request(), sites.request(),
            ]
            let backends = try clients.map { _ in try #require(try harness.accept()) }
            for client in clients.dropFirst() {
                client.finish()
                harness.settle()
            }
            #expect(harness.inFlight == [3] && harness.worker.canAcceptClient)
            let visitor = try sites.request("b", worker: 1)
            #expect(clients.map(\.isClosed) == [false, true, false] && harness.inFlight == [2])
            sites.send(TwoSites.ok, from: try #require(try harness.accept()))
            sites.send(TwoSites.ok, from: backends[2])
            #expect(sites.read(visitor) == "ok" && sites.read(clients[2]) == "ok")
        }
    }
}

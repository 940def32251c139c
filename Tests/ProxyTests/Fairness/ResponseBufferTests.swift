import Backends
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct ResponseBufferTests {
    private static let on = ", response_buffering: true"
    private static let chunked = "Transfer-Encoding: chunked\r\n\r\n"

    @Test(arguments: [true, false]) func the_last_byte_frees_the_slot_and_the_connection(isOn: Bool) throws {
        try TwoSites.run(pools: ", max_connections: 1, response_buffering: \(isOn)") { sites, harness in
            let (slow, backend) = try sites.stalledDownload("Content-Length: 6\r\n\r\nab")
            _ = backend.takeText()
            let visitor = try sites.request()
            sites.send("cd", "ef", from: backend)
            #expect(backend.text.hasPrefix("GET ") == isOn && harness.worker.inFlightCount == 2)
            #expect(sites.read(slow) == "abcdef" && !slow.isClosed)
            sites.send(TwoSites.ok, from: backend)
            #expect(sites.read(visitor) == "ok")
        }
    }

    @Test(arguments: 1..<26) func chunked_framing_survives_any_split(offset: Int) throws {
        let framing = "\r\n3\r\nabc\r\n0\r\nX-Sum: 12\r\n\r\n"
        let (start, end) = (
            String(decoding: framing.utf8.prefix(offset), as: UTF8.self),
            String(decoding: framing.utf8.dropFirst(offset), as: UTF8.self)
        )
        // The split falls where buffering begins, where it ends, and between two blocks.
        for place in 0..<3 {
            try TwoSites.run(pools: Self.on) { sites, harness in
                let data = String(repeating: "x", count: 65_536 - offset)
                let size = String(data.utf8.count, radix: 16) + "\r\n"
                let (client, backend) = try sites.stalledDownload(
                    Self.chunked + size + (place == 0 ? data + start : "")
                )
                if place > 0 { sites.send(data + start, from: backend) }
                if place == 1 { _ = sites.read(client) }
                sites.send(end, from: backend)
                #expect(harness.inFlight == [0] && !backend.isClosed)
                #expect(
                    sites.read(client).replacing(data, with: "") == size + framing && harness.worker.inFlightCount == 0
                )
            }
        }
    }

    @Test func events_are_not_delayed() throws {
        try TwoSites.run(pools: Self.on) { sites, harness in
            let (client, backend) = try sites.stalledDownload(Self.chunked)
            for event in ["1\r\na\r\n", "1\r\nb\r\n"] {
                sites.send(event, from: backend)
                #expect(sites.read(client).hasSuffix(event) && harness.worker.responseBufferUsage.bufferedBytes == 0)
            }
        }
    }

    @Test(arguments: [
        ("\r\n", "abc", "3\r\nabc\r\n0\r\n\r\n", true), ("Content-Length: 9\r\n\r\n", "abc", "abc", false),
        ("Content-Length: 2\r\n\r\n", "abc", "ab", true), (Self.chunked, "1\r\na\r\nno\r\n", "1\r\na\r\n", false),
    ])
    func the_end_follows_the_buffered_bytes(head: String, sent: String, received: String, isWhole: Bool) throws {
        try TwoSites.run(pools: Self.on) { sites, harness in
            let (client, backend) = try sites.stalledDownload(head)
            backend.finish()
            sites.send(sent, from: backend)
            #expect(harness.inFlight == [0] && !client.isClosed)
            #expect(sites.read(client) == received && client.isClosed != isWhole && harness.worker.inFlightCount == 0)
            #expect(harness.pool.backends[0].counts.failures == (isWhole ? 0 : 1))
        }
    }

    @Test(arguments: [("Content-Length: 16777217\r\n\r\n", 0), ("\r\n", 17)])
    func size_is_limited(head: String, mebibytes: Int) throws {
        try TwoSites.run(pools: Self.on) { sites, harness in
            let backend = try sites.stalledDownload(head).backend
            for _ in 0..<20 { sites.send(TwoSites.body(kibibytes: 1_024), from: backend) }
            #expect(harness.worker.responseBufferUsage.bufferedBytes == mebibytes << 20)
            #expect(
                harness.pool.metrics.responseBufferOverflows.entries.map { [$0.number, Int($0.count)] } == [
                    [ResponseBuffer.Limit.size.rawValue, 1]
                ]
            )
        }
    }

    @Test func a_pool_past_its_share_streams_and_leaves_room() throws {
        try TwoSites.run(pools: Self.on) { sites, harness in
            harness.worker.responseBufferUsage.setLimit(1 << 20)
            let (client, backend) = try sites.stalledDownload("Content-Length: \(2 << 20)\r\n\r\n")
            for _ in 0..<32 { sites.send(TwoSites.body(kibibytes: 64), from: backend) }
            #expect(harness.pool.shared.responseBuffers.bytes == 768 << 10 && harness.inFlight == [1])
            #expect(
                harness.pool.metrics.responseBufferOverflows.entries.map(\.number) == [
                    ResponseBuffer.Limit.memory.rawValue
                ]
            )
            sites.send("a", "b", from: try sites.stalledDownload("Content-Length: 2\r\n\r\n", host: "b").backend)
            #expect(harness.worker.pools[1].backends[0].shared.load.inFlight == 0)
            #expect(sites.read(client).utf8.count == 2 << 20)
        }
    }

    @Test func limits_and_timeouts_cover_the_buffered_part() throws {
        let listener = ", client_limit: {connections: 1}, timeouts: {idle: 1s}"
        try TwoSites.run(pools: Self.on + ", timeouts: {idle: 1s}", listener: listener) { sites, harness in
            let (client, backend) = try sites.stalledDownload("Content-Length: 2\r\n\r\n")
            sites.send("ab", from: backend)
            let excess = try sites.request()
            harness.advanceTime(.milliseconds(100))
            #expect(excess.text.hasPrefix("HTTP/1.1 429 ") && harness.inFlight == [0])
            harness.advanceTime(.seconds(3))
            #expect(client.isClosed && harness.worker.responseBufferUsage.bufferedBytes == 0)
        }
    }
}

import TestTraits
import Testing

@testable import Harness

@Suite("HTTP/2 GET requests whose HEADERS frame lacks END_STREAM", .sockets)
struct HTTP2PendingHeadTests {
    private static func backend() throws -> Backend {
        try Backend { connection in
            while try connection.head() != nil { try connection.send(RawResponse.ok()) }
        }
    }

    @Test("a separate END_STREAM does not give the request a body")
    func separateEnd() async throws {
        let backend = try Self.backend()
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(RawHTTP2Peer.request(), isLast: false)
            try client.sendData("", on: stream, isLast: true)
            #expect(try client.response(on: stream).status == 200)
            #expect(backend.requests.map { $0["transfer-encoding"] } == [nil])
        }
    }

    @Test("a draining connection serves a request that stays open, and does not wait for a canceled one")
    func drain() async throws {
        try await serve(Self.backend()) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let canceled = try client.begin(RawHTTP2Peer.request(), isLast: false)
            try client.awaitReading()
            try client.reset(canceled, 8)
            await node.beginShutdown()
            try client.read { !$0.goAways.isEmpty }
            let open = try client.begin(RawHTTP2Peer.request(), isLast: false)
            #expect(try client.response(on: open).status == 200)
            try client.sendData("", on: open, isLast: true)
            try client.readToEnd()
        }
    }
}

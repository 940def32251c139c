import TestTraits
import Testing

@testable import Harness

@Suite("Draining HTTP/2 connections", .sockets)
struct HTTP2DrainTests {
    @Test("shutdown sends GOAWAY first and completes requests in transit and in flight")
    func drain() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/held" { try latch.wait() }
                try connection.send(RawResponse.ok(request.target))
            }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let held = try client.begin(RawHTTP2Peer.request("GET", "/held"))
            try backend.record.wait("the request") { $0.requests.count == 1 }
            await node.beginShutdown()
            try client.read { !$0.goAways.isEmpty }
            #expect(client.goAways.first?.last == Int(Int32.max) && client.goAways.first?.code == 0)
            #expect(try client.exchange(RawHTTP2Peer.request("GET", "/late")).text == "/late")
            // No new stream is served after the second GOAWAY.
            try client.read { $0.goAways.count == 2 }
            #expect(client.goAways.last?.last == 3)
            let refused = try client.begin(RawHTTP2Peer.request("POST", "/refused"), isLast: false)
            try client.sendData("for nobody", on: refused)
            try client.read { $0.partial(on: refused).reset != nil }
            // REFUSED_STREAM lets the client retry elsewhere.
            #expect(client.partial(on: refused).reset == 7)
            // Data in transit for the refused stream is ignored.
            try client.sendData("either", on: refused, isLast: true)
            latch.open()
            #expect(try client.response(on: held).text == "/held")
            try client.readToEnd()
            #expect(client.partial(on: refused).headers == nil)
            try node.untilEnded()
            #expect(backend.requests.map(\.target) == ["/held", "/late"])
        }
    }

    @Test("an idle connection ends, and at the deadline whatever is left is cut off")
    func deadline() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            connection.waitForEnd()
        }
        try await serve(backend, rest: "drain: {notice: 0s, deadline: 300ms}") { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(RawHTTP2Peer.request())
            try backend.record.wait("the request") { $0.requests.count == 1 }
            await node.beginShutdown()
            try client.readToEnd()
            #expect(client.partial(on: stream).headers == nil)
            try node.untilEnded()
        }
        try await serve(.responding()) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            #expect(try client.exchange(RawHTTP2Peer.request()).status == 200)
            await node.beginShutdown()
            try client.readToEnd()
            #expect(client.goAways.map(\.last) == [Int(Int32.max), 1])
            try node.untilEnded()
        }
    }

    @Test("a removed listener's connections get GOAWAY on their next request and then close")
    func removedListener() async throws {
        let backend = try Backend.responding()
        let yaml = { (name: String) in
            """
            listeners:
              \(name): {address: "127.0.0.1:0", pool: main}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        }
        try await serve(yaml: yaml("web"), stopping: [backend]) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            #expect(try client.exchange(RawHTTP2Peer.request()).status == 200)
            try await node.reload(yaml("other"))
            #expect(try client.exchange(RawHTTP2Peer.request()).status == 200)
            try client.readToEnd()
            #expect(client.goAways.map(\.last) == [Int(Int32.max), 3])
        }
    }
}

import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("TCP data sent before a connection breaks", .sockets)
struct StreamFinalDataTests {
    /// Bytes that the other end's kernel has not got yet.
    private static func unsentBytes(_ stream: ByteStream) -> Int {
        let request: UInt = 0x5411
        var count: CInt = 0
        return ioctl(stream.descriptor, request, &count) == 0 ? Int(count) : 0
    }

    @Test("a slow client gets all data from a closed backend that accepts no more", arguments: [1, 1_000_000])
    func slowClient(bytesSent: Int) async throws {
        let connected = Monitor<ByteStream?>(nil)
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            connected.update { $0 = connection.stream }
            try latch.wait()
        }
        try await serve(yaml: streamYAML(["\"\(backend.address)\""]), stopping: [backend]) { node in
            let client = try Client(node.endpoint, receiveBuffer: 1 << 14)
            try connected.wait("the backend's connection") { $0 != nil }
            let stream = try #require(connected.now)
            let labels = "{listener=\"web\",pool=\"main\",backend=\"\(backend.address)\"}"
            let passed = "apus_stream_sent_bytes_total\(labels)"
            var count = 0
            // Repeat until the node has data that it cannot forward. A response from it shows that it has caught up.
            repeat {
                try stream.send([UInt8](repeating: 7, count: 1 << 14))
                count += 1 << 14
                while Self.unsentBytes(stream) > 0 { _ = try await node.metric(passed) }
                _ = try await node.metric(passed)
            } while try await node.metric(passed) == count
            // A child process may still hold the socket, so closing it does not send the FIN at once.
            stream.finish()
            latch.open()
            try backend.record.wait("the backend's end") { $0.ended == [0] }
            startThread { try? client.send([UInt8](repeating: 1, count: bytesSent)) }
            try await node.until("apus_stream_received_bytes_total\(labels)", isAtLeast: 1)
            // The node sees the write failure in its next event loop iteration.
            #expect(try await node.metric(passed) < count)
            #expect(try client.stream.drainToEnd() == count)
        }
    }

    @Test("data from a backend that closes immediately is delivered")
    func briefBackend() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend(at: .unix("\(directory.path)/backend.sock")) { try $0.send("hello") }
        try await serve(backend, listener: "protocol: tcp") { node in
            for _ in 0..<200 {
                let client = try node.client()
                #expect(try client.stream.readToEnd() == Array("hello".utf8))
            }
            #expect(backend.record.now.connections == 200)
        }
    }
}

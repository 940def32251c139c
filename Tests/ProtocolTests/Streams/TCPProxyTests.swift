import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("TCP proxying", .sockets)
struct TCPProxyTests {
    private let tcp = "protocol: tcp"

    /// Bytes whose pattern repeats at no power of two.
    private static func bytes(_ count: Int) -> [UInt8] {
        let pattern = (0..<10_007).map { UInt8(truncatingIfNeeded: $0 &* 31 &+ $0 >> 8) }
        return [[UInt8]](repeating: pattern, count: count / pattern.count).flatMap { $0 }
    }

    @Test("a backend can speak first")
    func greeting() async throws {
        try await serve(.lineEcho("a"), listener: tcp) { node in
            let client = try node.client()
            #expect(try client.line() == "a")
            for word in ["one", "two"] { #expect(try client.exchangeLine(word) == "a: \(word)") }
        }
    }

    @Test("a half-closed client still gets the response")
    func clientEnds() async throws {
        let backend = try Backend { connection in
            let request = try connection.stream.readToEnd()
            try connection.send(request.reversed())
        }
        try await serve(backend, listener: tcp) { node in
            let request = Self.bytes(3_000_000)
            let client = try node.client()
            try client.send(request)
            client.finish()
            #expect(try client.stream.readToEnd() == request.reversed())
            try backend.record.wait("the end of both directions") { $0.ended == [0] }
        }
    }

    @Test("a half-closed backend still receives the client's data")
    func backendEnds() async throws {
        let backend = try Backend { connection in
            try connection.send("over")
            connection.finish()
            _ = try connection.stream.readToEnd()
        }
        try await serve(backend, listener: tcp) { node in
            let client = try node.client()
            #expect(try client.stream.readToEnd() == Array("over".utf8))
            for word in ["still ", "here"] { try client.send(word) }
            client.finish()
            try backend.record.wait("the client's end") { $0.ended == [0] }
            #expect(backend.record.now.bytes == Array("still here".utf8))
        }
    }

    /// The packets that a connection has received, its opening included.
    private static func packets(_ stream: ByteStream) -> UInt32 {
        // The C library's own struct is older than this field (tcpi_segs_in of <linux/tcp.h>).
        var info = [UInt32](repeating: 0, count: 64)
        var length = socklen_t(4 * info.count)
        #expect(getsockopt(stream.descriptor, CInt(IPPROTO_TCP), TCP_INFO, &info, &length) == 0 && length >= 144)
        return info[35]
    }

    @Test("a backend's FIN is forwarded in the same packet as its last bytes")
    func endWithLastBytes() async throws {
        let backend = try Backend { connection in
            _ = send(connection.stream.descriptor, "hello", 5, CInt(MSG_MORE))
            connection.finish()
            _ = try connection.stream.readToEnd()
        }
        try await serve(backend, listener: tcp) { node in
            let client = try node.client()
            #expect(try client.stream.readToEnd() == Array("hello".utf8))
            // The other packet was part of the handshake.
            #expect(Self.packets(client.stream) == 2)
        }
    }

    @Test("a reset is passed on as a reset, from the client and from the backend")
    func resets() async throws {
        let isReset = Monitor<Bool?>(nil)
        let backend = try Backend { connection in
            try connection.send("x")
            if connection.index == 0 {
                do {
                    _ = try connection.stream.readToEnd()
                    isReset.update { $0 = false }
                } catch WireError.reset {
                    isReset.update { $0 = true }
                }
            } else {
                _ = try connection.stream.read(1)
                connection.reset()
            }
        }
        try await serve(backend, listener: tcp) { node in
            let client = try node.client()
            _ = try client.stream.read(1)
            client.reset()
            try isReset.wait("the end at the backend") { $0 != nil }
            #expect(isReset.now == true)
            let other = try node.client()
            _ = try other.stream.read(1)
            try other.send("x")
            #expect(try other.isReset())
        }
    }

    @Test("large full-duplex transfers arrive intact")
    func bothWays() async throws {
        let backend = try Backend { connection in
            while let bytes = try connection.stream.readSome() { try connection.send(bytes) }
        }
        try await serve(backend, listener: tcp) { node in
            let bytes = Self.bytes(8_000_000)
            let client = try node.client()
            startThread {
                try? client.send(bytes)
                client.finish()
            }
            #expect(try client.stream.readToEnd() == bytes)
        }
    }

    @Test("urgent data does not block the bytes after it")
    func urgentBytes() async throws {
        let backend = try Backend { connection in try connection.send(try connection.stream.readToEnd()) }
        try await serve(backend, listener: tcp) { node in
            let client = try node.client()
            try client.send("before ")
            // TCP delivers the urgent byte out of band.
            #expect(send(client.stream.descriptor, "!", 1, CInt(MSG_OOB)) == 1)
            try client.send("and behind")
            client.finish()
            #expect(try client.stream.readToEnd() == Array("before and behind".utf8))
        }
    }

    @Test("an idle connection times out")
    func idle() async throws {
        let backend = try Backend.lineEcho("a")
        try await serve(backend, listener: "\(tcp)\ntimeouts: {idle: 200ms}") { node in
            let client = try node.client()
            #expect(try client.line() == "a")
            #expect(try client.isReset())
            try backend.record.wait("the backend's end") { $0.ended == [0] }
        }
    }

    @Test("a slow reader gets all data, whether the backend is idle or closed", arguments: [false, true])
    func slowReader(isBackendGone: Bool) async throws {
        let bytes = Self.bytes(2_000_000)
        let backend = try Backend { connection in try connection.send(bytes) }
        let yaml = streamYAML(["\"\(backend.address)\""], listener: "timeouts: {idle: 3s}")
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try Client(node.endpoint, receiveBuffer: 1 << 19)
            let labels = "pool=\"main\",backend=\"\(backend.address)\""
            try await node.until("apus_stream_sent_bytes_total{listener=\"web\",\(labels)}", is: bytes.count)
            if isBackendGone {
                // The backend's reply to this write tells the node that it is gone.
                try client.send("x")
                try await node.until("apus_backend_in_flight{\(labels)}", is: 0)
            }
            var read: [UInt8] = []
            // Read for longer than both the idle timeout and the timeout for a broken peer.
            let end = ContinuousClock.now + .seconds(6)
            while ContinuousClock.now < end {
                read += try client.stream.read(1 << 15)
                try await Task.sleep(for: .milliseconds(200))
            }
            read += try client.stream.readToEnd()
            #expect(read == bytes)
        }
    }

    @Test("a client that dies while both directions are blocked closes the backend connection")
    func deadClient() async throws {
        let backend = try Backend { connection in
            // The backend writes everything before it reads.
            try connection.send([UInt8](repeating: 1, count: 64 << 20))
            _ = try connection.stream.readToEnd()
        }
        let yaml = streamYAML(["\"\(backend.address)\""], listener: "timeouts: {idle: 1h}")
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            let bytes = [UInt8](repeating: 2, count: 1 << 20)
            var rejections = 0
            while rejections < 20 {
                let count = send(client.stream.descriptor, bytes, bytes.count, CInt(MSG_DONTWAIT))
                rejections = count < 0 ? rejections + 1 : 0
                if count < 0 { try await Task.sleep(for: .milliseconds(10)) }
            }
            // An end behind which nothing breaks off what was said before.
            client.finish()
            client.reset()
            try backend.record.wait("the backend's end") { $0.ended == [0] }
        }
    }

    @Test("Unix sockets on both sides")
    func unixSockets() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend(at: .unix("\(directory.path)/backend.sock")) { connection in
            try connection.send(try connection.stream.readToEnd())
        }
        let yaml = """
            listeners:
              web: {address: "unix:\(directory.path)/web.sock", protocol: tcp, pool: main}
            pools:
              main: {backends: ["\(backend.address)"], algorithm: ip_hash}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            try client.send("hello")
            client.finish()
            #expect(try client.stream.readToEnd() == Array("hello".utf8))
        }
    }
}

import Glibc
import TestTraits
import Testing

@testable import Harness

/// A slow client or backend must not increase the node's memory use.
@Suite("Back-pressure", .sockets, .serialized)
struct BackPressureTests {
    private static let total = 64 << 20
    /// The receive buffer of the side that does not read.
    ///
    /// With a much smaller one, loopback's large segments wait for timers.
    private static let receiveBuffer = 1 << 19
    /// The most that node and kernel may buffer: both sides' socket buffers plus one read.
    private static let maxBuffered = 8 << 20

    private static let chunkSize = 1 << 16
    private static let pattern = (0..<chunkSize).map { UInt8(truncatingIfNeeded: $0 &+ ($0 >> 8) &* 7) }

    /// A numbered chunk, so that reordering is detected.
    private static func chunk(at offset: Int) -> [UInt8] {
        var chunk = pattern
        withUnsafeBytes(of: offset) { chunk.replaceSubrange(0..<8, with: $0) }
        return chunk
    }

    /// Sends all bytes.
    ///
    /// Sets `stalled` to the count sent when the peer accepts nothing for half a second.
    private static func sendAll(_ stream: ByteStream, stalled: Monitor<Int?>) throws {
        var offset = 0
        while offset < total {
            let chunk = chunk(at: offset)
            var sent = 0
            while sent < chunk.count {
                var descriptor = pollfd(fd: stream.descriptor, events: Int16(POLLOUT), revents: 0)
                if poll(&descriptor, 1, 500) == 0 {
                    let count = offset + sent
                    stalled.update { if $0 == nil { $0 = count } }
                    continue
                }
                let count = chunk[sent...].withUnsafeBytes {
                    send(stream.descriptor, $0.baseAddress, $0.count, CInt(MSG_NOSIGNAL) | CInt(MSG_DONTWAIT))
                }
                if count < 0, errno == EAGAIN { continue }
                guard count > 0 else { throw WireError.reset }
                sent += count
            }
            offset += chunk.count
        }
        stalled.update { if $0 == nil { $0 = total } }
    }

    /// Reads all bytes and returns whether they are intact and in order.
    private static func receiveAll(_ stream: ByteStream) throws -> Bool {
        var offset = 0
        while offset < total {
            // Without optimisation, == compares byte after byte.
            let chunk = try stream.read(chunkSize)
            guard chunk.count == chunkSize, memcmp(chunk, Self.chunk(at: offset), chunkSize) == 0 else { return false }
            offset += chunkSize
        }
        return true
    }

    /// Runs one node in front of the backend, or two connected by HTTP/2.
    private func withNode(
        before backend: Backend,
        isFramed: Bool,
        isStream: Bool,
        _ body: (RunningNode) async throws -> Void
    ) async throws {
        if isFramed { return try await serveByTwoNodes(backend, body) }
        try await serve(backend, listener: isStream ? "protocol: tcp" : "protocol: http", body)
    }

    /// The kind of data that the client does not read.
    enum UnreadByClient: CaseIterable {
        case body
        case tunnel
        case framedTunnel
        /// The bytes of a tcp listener's backend.
        case stream
    }

    @Test(
        "a client that stops reading blocks its backend, and eventually gets everything",
        arguments: UnreadByClient.allCases
    )
    func slowClient(unread: UnreadByClient) async throws {
        let isTunnel = unread == .tunnel || unread == .framedTunnel
        let stalled = Monitor<Int?>(nil)
        let backend = try Backend { connection in
            guard let request = try connection.request() else { return }
            TestSocket.set(SO_SNDBUF, to: 1 << 16, on: connection.stream.descriptor)
            let response = "HTTP/1.1 200 OK\r\nContent-Length: \(Self.total)\r\n\r\n"
            try connection.send(isTunnel ? WebSocket.response(to: request) : response)
            try Self.sendAll(connection.stream, stalled: stalled)
            connection.waitForEnd()
        }
        try await withNode(before: backend, isFramed: unread == .framedTunnel, isStream: unread == .stream) { node in
            let client = try Client(node.endpoint, receiveBuffer: Self.receiveBuffer)
            try client.send(isTunnel ? WebSocket.request() : Request.get())
            try stalled.wait("the backend to be held up") { $0 != nil }
            #expect(try #require(stalled.now) < Self.maxBuffered + Self.maxReceiveBuffer)
            #expect(try client.stream.readHead()?.status == (isTunnel ? 101 : 200))
            #expect(try Self.receiveAll(client.stream))
        }
    }

    /// The kind of data that the backend does not read.
    enum UnreadByBackend: CaseIterable {
        case body
        /// Bytes sent before the backend switches protocols.
        case earlyBytes
        case tunnel
        case framedTunnel
        /// The bytes of a tcp listener's client.
        case stream
    }

    @Test(
        "a backend that stops reading blocks its client, and eventually gets everything",
        arguments: UnreadByBackend.allCases
    )
    func slowBackend(unread: UnreadByBackend) async throws {
        let latch = ThreadLatch()
        let isIntact = Monitor<Bool?>(nil)
        let backend = try Backend { connection in
            TestSocket.set(SO_RCVBUF, to: CInt(Self.receiveBuffer), on: connection.stream.descriptor)
            guard let request = try connection.head() else { return }
            if unread == .tunnel || unread == .framedTunnel { try connection.send(WebSocket.response(to: request)) }
            try latch.wait()
            if unread == .earlyBytes { try connection.send(WebSocket.response(to: request)) }
            let result = try Self.receiveAll(connection.stream)
            isIntact.update { $0 = result }
            try connection.send(RawResponse.ok())
        }
        try await withNode(before: backend, isFramed: unread == .framedTunnel, isStream: unread == .stream) { node in
            let client = try node.client()
            TestSocket.set(SO_SNDBUF, to: 1 << 16, on: client.stream.descriptor)
            let request = "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: \(Self.total)\r\n\r\n"
            try client.send(unread == .body || unread == .stream ? request : WebSocket.request())
            let stalled = Monitor<Int?>(nil)
            startThread { try? Self.sendAll(client.stream, stalled: stalled) }
            try stalled.wait("the client to be held up") { $0 != nil }
            #expect(try #require(stalled.now) < Self.maxBuffered + Self.maxReceiveBuffer)
            latch.open()
            if unread != .body, unread != .stream { #expect(try client.response().status == 101) }
            #expect(try client.response().status == 200)
            #expect(isIntact.now == true)
        }
    }

    /// The largest receive buffer that the kernel gives a TCP socket, in bytes.
    private static let maxReceiveBuffer: Int = {
        let descriptor = open("/proc/sys/net/ipv4/tcp_rmem", O_RDONLY)
        defer { close(descriptor) }
        var text = [UInt8](repeating: 0, count: 128)
        let count = max(0, read(descriptor, &text, text.count))
        let numbers = String(decoding: text.prefix(count), as: UTF8.self).split {
            $0 == "\t" || $0 == "\n" || $0 == " "
        }
        return numbers.last.flatMap { Int($0) } ?? 0
    }()

    @Test("a client that pipelines endlessly without reading is blocked")
    func endlessPipelining() async throws {
        try await serve(.responding(RawResponse.ok(String(repeating: "x", count: 8_000)))) { node in
            let client = try Client(node.endpoint, receiveBuffer: Self.receiveBuffer)
            TestSocket.set(SO_SNDBUF, to: 1 << 16, on: client.stream.descriptor)
            let request = Request.get("/", "X-Long: \(String(repeating: "x", count: 4_000))")
            let requests = Array(String(repeating: request, count: 100).utf8)
            var sent = 0
            var isHeldUp = false
            // The kernel's receive buffer does not count as the node's memory.
            let limit = Self.maxBuffered + Self.maxReceiveBuffer
            while sent < limit, !isHeldUp {
                var descriptor = pollfd(fd: client.stream.descriptor, events: Int16(POLLOUT), revents: 0)
                if poll(&descriptor, 1, 500) == 0 {
                    isHeldUp = true
                } else {
                    // From where the last write stopped, so that requests stay whole.
                    let count = requests[(sent % requests.count)...].withUnsafeBytes {
                        send(
                            client.stream.descriptor,
                            $0.baseAddress,
                            $0.count,
                            CInt(MSG_NOSIGNAL) | CInt(MSG_DONTWAIT)
                        )
                    }
                    sent += max(0, count)
                }
            }
            #expect(isHeldUp)
            #expect(sent < limit)
            for _ in 0..<(sent / request.utf8.count) { #expect(try client.response().status == 200) }
        }
    }

    @Test("a client that never reads times out")
    func clientStalls() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\nContent-Length: \(Self.total)\r\n\r\n")
            try connection.send([UInt8](repeating: 120, count: Self.total))
            connection.waitForEnd()
        }
        try await serve(backend, listener: "timeouts: {idle: 200ms}", pool: "timeouts: {idle: 200ms}") { node in
            let client = try Client(node.endpoint, receiveBuffer: Self.receiveBuffer)
            try client.send(Request.get())
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
            #expect(try client.stream.readHead()?.status == 200)
            let count = try unlessClosed { try client.stream.drainToEnd() } ?? 0
            #expect(count < Self.total)
        }
    }

    @Test("an upload proceeds alongside a stalled download, and both complete")
    func uploadBesideDownload() async throws {
        let stalled = Monitor<Int?>(nil)
        let upload = [UInt8](repeating: 1, count: 60_000)
        let backend = try Backend { connection in
            while let request = try connection.head() {
                if request.target == "/upload" {
                    _ = try connection.stream.read(upload.count)
                    try connection.send(RawResponse.ok("taken"))
                } else {
                    try connection.send("HTTP/1.1 200 OK\r\nContent-Length: \(Self.total)\r\n\r\n")
                    try Self.sendAll(connection.stream, stalled: stalled)
                }
            }
        }
        try await serve(backend) { (node: RunningNode) async throws in
            let client = try RawHTTP2Peer(
                node.endpoint,
                settings: [4: Int(Int32.max)],
                receiveBuffer: Self.receiveBuffer
            )
            try client.grantAll()
            let download = try client.begin(RawHTTP2Peer.request("GET", "/download"))
            try stalled.wait("the end of all room") { $0 != nil }
            let length = ("content-length", "\(upload.count)")
            let stream = try client.begin(RawHTTP2Peer.request("POST", "/upload", length), isLast: false)
            // Enough to trigger a window update, which is queued behind the download and so arrives too late to help.
            try client.sendAll(Array(upload.dropLast(1_000)), on: stream)
            try backend.record.wait("most of the upload") { $0.byteCount > upload.count - 1_000 }
            try client.sendAll(Array(upload.suffix(1_000)), on: stream, isLast: true)
            try backend.record.wait("all of it") { $0.byteCount > upload.count }
            #expect(try client.response(on: stream).text == "taken")
            #expect(try client.response(on: download).body.count == Self.total)
            #expect(client.partial(on: stream).reset == nil && client.goAways.isEmpty)
        }
    }
}

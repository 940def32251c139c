import Glibc
import Logging
import NIOCore
import NIOEmbedded
import NIOHTTP1
import NIOPosix
import Synchronization
import TestTraits
import Testing

@testable import Control

@Suite("Slow and idle control clients", .sockets, .timeLimit(.minutes(3)))
struct ClientLimitsTests {
    /// Sends until the server closes the connection, and returns the system error.
    private func sendUntilClosed(
        _ first: String,
        _ rest: String,
        count: Int,
        to server: some TestableServer = ServerHarness.health()
    ) async throws -> CInt? {
        try await ServerHarness.with(server) { endpoint in
            try await ServerHarness.blocking {
                let socket = try BlockingSocket(to: endpoint, timeout: .seconds(30))
                try socket.send(Array(first.utf8))
                let bytes = Array(String(repeating: rest, count: 1_000).utf8)
                do {
                    for _ in 0..<count { try socket.send(bytes) }
                    return nil
                } catch BlockingSocket.Failure.system(let code) {
                    return code
                }
            }
        }
    }

    /// Creates an embedded channel whose clock the test controls.
    private func connect(_ first: any ChannelHandler...) throws -> EmbeddedChannel {
        let channel = EmbeddedChannel(handlers: first)
        let limits = ControlConnectionHandler.Limits(
            idleTimeout: .seconds(20),
            transferTimeout: .seconds(5),
            maxBodySize: 10
        )
        try ControlConnectionHandler(limits: limits) { _, eventLoop in
            eventLoop.makeSucceededFuture(.text(ByteBuffer(string: "yes"), contentType: "text/plain"))
        }.configurePipeline(channel)
        try channel.connect(to: .init(ipAddress: "127.0.0.1", port: 1)).wait()
        return channel
    }

    @Test("a client that never reads its responses is disconnected")
    func neverReads() async throws {
        // Exceeds both socket buffers. Filling them with small responses takes minutes on a busy machine.
        let text = String(repeating: "a", count: 32 << 20)
        let long = ControlServerRouter.Entry(method: .GET, path: .exactly("/long"), accessLevel: .report) { _ in
            .text(ByteBuffer(string: text), contentType: "text/plain")
        }
        let request = "GET /long HTTP/1.1\r\nHost: a\r\n\r\n"
        let code = try await self.sendUntilClosed("", request, count: 10_000, to: self.singleConnectionServer([long]))
        #expect(code == ECONNRESET || code == EPIPE)
    }

    @Test("further requests do not extend the write timeout")
    func pipelinedRequestsDoNotExtendTimeout() throws {
        let channel = try self.connect(StalledWriteHandler())
        let request = ByteBuffer(string: "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n")
        try channel.writeInbound(request)
        for _ in 0..<2 {
            channel.embeddedEventLoop.advanceTime(by: .seconds(3))
            if channel.isActive { try channel.writeInbound(request) }
        }
        #expect(!channel.isActive)
    }

    @Test(
        "sending byte by byte does not extend the timeout",
        arguments: [
            ("", "GET /livez HTTP/1.1\r\nHost: a\r\nX-Filler: aaaaaaaaaa", 20),
            ("PUT /v1/node HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\n", "aaaaaaaaa", 5),
        ]
    )
    func byteByByte(first: String, rest: String, seconds: Int) throws {
        let channel = try self.connect()
        if !first.isEmpty { try channel.writeInbound(ByteBuffer(string: first)) }
        var lasted = 0
        for byte in rest.utf8 where channel.isActive {
            try channel.writeInbound(ByteBuffer(bytes: [byte]))
            channel.embeddedEventLoop.advanceTime(by: .seconds(1))
            lasted += 1
        }
        #expect(!channel.isActive)
        #expect(lasted == seconds)
    }

    @Test("an active keep-alive connection stays open")
    func stays() throws {
        let channel = try self.connect()
        for _ in 0..<3 {
            try channel.writeInbound(ByteBuffer(string: "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"))
            channel.embeddedEventLoop.advanceTime(by: .seconds(19))
        }
        #expect(channel.isActive)
        channel.embeddedEventLoop.advanceTime(by: .seconds(1))
        #expect(!channel.isActive)
    }

    @Test(
        "an upgrade request gets a response, and further input is ignored",
        arguments: ["", "Connection: upgrade\r\n"]
    )
    func upgrade(connection: String) async throws {
        let request = "GET /livez HTTP/1.1\r\nHost: a\r\n\(connection)Upgrade: websocket\r\n\r\n"
        let response = try await ServerHarness.with(ServerHarness.health()) {
            try await ServerHarness.exchange(request, with: $0)
        }
        #expect(response.hasPrefix("HTTP/1.1 200 "))
        let code = try await self.sendUntilClosed(request, String(repeating: "x", count: 100), count: 1_000)
        #expect(code == ECONNRESET || code == EPIPE)
    }

    /// A server with a connection limit of one.
    private func singleConnectionServer(_ routes: [ControlServerRouter.Entry]) -> ControlServer {
        ControlServer(
            name: "test",
            endpoint: ServerHarness.loopback,
            routes: routes,
            maxConnections: 1,
            group: MultiThreadedEventLoopGroup.singleton,
            logger: Logger(label: "test")
        )
    }

    /// Whether the server closes the connection.
    ///
    /// Unread input turns the close into a reset.
    private func isClosed(_ socket: borrowing BlockingSocket) throws -> Bool {
        do {
            return try socket.receive().isEmpty
        } catch BlockingSocket.Failure.system(ECONNRESET) {
            return true
        }
    }

    private static let request = "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n"

    @Test(
        "an idle connection is evicted for a new one, whatever it sent before",
        arguments: ["", "GET /livez HT", "PUT /x HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n", request]
    )
    func silent(sentText: String) async throws {
        let routes = ProbeRoutes.routes(Fixtures.sources())
        try await ServerHarness.with(singleConnectionServer(routes)) { endpoint in
            try await ServerHarness.blocking {
                let first = try BlockingSocket(to: endpoint, timeout: .seconds(50))
                try first.send(Array(sentText.utf8))
                if sentText == Self.request { _ = try first.receive() }
                let second = try BlockingSocket(to: endpoint, timeout: .seconds(50))
                #expect(try ServerHarness.sendRequest(second, Self.request).hasPrefix("HTTP/1.1 200 "))
                let isClosed = try self.isClosed(first)
                #expect(isClosed)
            }
        }
    }

    @Test("a connection with a pending response is not evicted, and the new client waits")
    func pendingResponseIsNotEvicted() async throws {
        let (begun, begin) = AsyncStream.makeStream(of: Void.self)
        let (released, release) = AsyncStream.makeStream(of: Void.self)
        let isDone = Atomic(false)
        let slow = ControlServerRouter.Entry(method: .GET, path: .exactly("/slow"), accessLevel: .report) { _ in
            begin.yield()
            for await _ in released { break }
            isDone.store(true, ordering: .releasing)
            return .text(ByteBuffer(string: "slow"), contentType: "text/plain")
        }
        let quick = ControlServerRouter.Entry(method: .GET, path: .exactly("/quick"), accessLevel: .report) { _ in
            .text(ByteBuffer(string: isDone.load(ordering: .acquiring) ? "after" : "before"), contentType: "text/plain")
        }
        try await ServerHarness.with(singleConnectionServer([slow, quick])) { endpoint in
            async let first = ServerHarness.exchange(
                "GET /slow HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
                with: endpoint
            )
            for await _ in begun { break }
            let second = try await ServerHarness.blocking {
                let socket = try BlockingSocket(to: endpoint, timeout: .seconds(50))
                try socket.send(Array("GET /quick HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n".utf8))
                release.yield()
                return String(decoding: try socket.receive(), as: UTF8.self)
            }
            #expect(second.hasSuffix("after"))
            #expect(try await first.hasSuffix("slow"))
        }
    }

    @Test("unused connections are evicted first, then those idle longest")
    func order() {
        var silent = IdleConnectionEvictionQueue<String>()
        for id in ["a", "b", "c", "d", "e"] { silent.insert(id, hasSentRequest: false) }
        for id in ["b", "a", "e"] {
            silent.remove(id)
            silent.insert(id, hasSentRequest: true)
        }
        silent.remove("e")
        var order: [String] = []
        while let id = silent.popConnectionToEvict() { order.append(id) }
        #expect(order == ["c", "d", "b", "a"])
        #expect(silent.isEmpty)
        // Many idle periods on one connection.
        for _ in 0..<1_000 { silent.insert("a", hasSentRequest: true) }
        let (first, second) = (silent.popConnectionToEvict(), silent.popConnectionToEvict())
        #expect(first == "a" && second == nil)
    }
}

/// Simulates a client that never reads, so writes never complete.
private final class StalledWriteHandler: ChannelOutboundHandler {
    typealias OutboundIn = ByteBuffer

    private var promises: [EventLoopPromise<Void>] = []

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if let promise { promises.append(promise) }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        for promise in promises { promise.fail(ChannelError.ioOnClosedChannel) }
    }
}

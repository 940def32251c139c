import Base
import HTTPWire
import Multiplexing
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import Statistics
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import EventLoops
@testable import Proxy

/// Long-lived connections and sessions across backend list changes.
@Suite("Streams, sessions and HTTP/2 while a pool's backends change", .sockets, .timeLimit(.minutes(3)))
struct ChangedStreamTests {
    @Test("TCP streams continue on remaining and removed backends")
    func streams() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        try await DynamicPoolServer.run([one.backend()], listener: ", protocol: tcp, pool: main") { node in
            let client = try await node.client()
            #expect(try await client.get() == "one")
            await node.change([two.backend(), one.backend()])
            #expect(try await client.get() == "one")
            await node.change([two.backend()])
            #expect(try await client.get() == "one")
            let other = try await node.client()
            #expect(try await other.get() == "two")
            let streams = try #require(await node.server.report().listeners.first?.tcpStatsByBackend)
            #expect(
                streams.map(\.totalConnections).reduce(0, +) == 1 && streams.map(\.openConnections).reduce(0, +) == 2
            )
            let former = try #require(streams.first { $0.backend == PoolReport.removedBackendsLabel })
            #expect(former.bytesReceived > 0 && former.openConnections == 0)
            withExtendedLifetime((client, other)) {}
        }
    }

    @Test("streams to a removed backend end at the drain deadline, and its totals do not move")
    func deadline() async throws {
        let (one, two) = (try await NamedServer("one"), try await NamedServer("two"))
        let listener = ", protocol: tcp, pool: main"
        try await DynamicPoolServer.run([one.backend()], listener: listener, keys: ", drain_deadline: 50ms") { node in
            let client = try await node.client()
            #expect(try await client.get() == "one")
            let response = client.send("/held")
            try await one.waitForRequests("/held")
            await node.change([two.backend()])
            await #expect(throws: (any Error).self) { try await response.get() }
            #expect(try await node.client().get() == "two")
            await node.change([])
            let streams = try #require(await node.server.report().listeners.first?.tcpStatsByBackend)
            #expect(streams.allSatisfy { $0.totalConnections == 0 && $0.bytesReceived == 0 })
        }
    }

    @Test("UDP sessions stay on remaining backends and move off removed ones")
    func sessions() async throws {
        let (one, two) = (try await EchoingPeer("one"), try await EchoingPeer("two"))
        try await DynamicPoolServer.run([one.backend], listener: ", protocol: udp, pool: main") { node in
            let (client, other) = (try await EchoingPeer(nil), try await EchoingPeer(nil))
            #expect(try await client.exchange("a", with: node.endpoint) == "one:a")
            await node.change([two.backend, one.backend])
            #expect(try await client.exchange("b", with: node.endpoint) == "one:b")
            await node.change([two.backend])
            #expect(try await client.exchange("c", with: node.endpoint) == "two:c")
            #expect(try await other.exchange("d", with: node.endpoint) == "two:d")
            #expect(one.portCount == 1)
        }
    }

    @Test("an HTTP/2 connection keeps its streams and accepts new ones")
    func frames() async throws {
        let (one, two) = (try await NamedHTTP2Server("one"), try await NamedServer("two"))
        try await DynamicPoolServer.run([one.backend], keys: ", protocol: h2") { node in
            let client = try await node.client()
            let response = client.send("/held")
            while one.heldCount == 0 { await Task.yield() }
            var idle = two.backend()
            idle.weight = 0
            await node.change([idle, one.backend])
            #expect(try await node.client().get() == "one")
            await node.change([one.backend])
            one.release()
            #expect(try await response.get().hasSuffix("one"))
            #expect(try await client.get() == "one")
            #expect(one.accepted == 1)
        }
    }
}

/// A UDP socket that is an echo server if it has a name, and a client otherwise.
private final class EchoingPeer: Sendable {
    private let channel: any Channel
    private let state = NIOLockedValueBox(State())

    fileprivate struct State {
        var senders: Set<Int> = []
        var awaited: [EventLoopPromise<String>] = []
    }

    init(_ name: String?) async throws {
        let state = self.state
        self.channel = try await DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(Echo(name, state))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
    }

    deinit { self.channel.close(promise: nil) }

    /// The number of distinct senders.
    var portCount: Int { self.state.withLockedValue { $0.senders.count } }

    var backend: Pool.Backend {
        let endpoint = self.channel.localAddress.map { Endpoint($0) } ?? .ip("127.0.0.1", port: 1)
        return Sample.backend(endpoint.text, endpoint)
    }

    func exchange(_ text: String, with endpoint: Endpoint) async throws -> String {
        guard case .ip(let host, let port) = endpoint else { throw ChannelError.unknownLocalAddress }
        let promise = self.channel.eventLoop.makePromise(of: String.self)
        self.state.withLockedValue { $0.awaited.append(promise) }
        let address = try SocketAddress(ipAddress: host, port: port)
        let envelope = AddressedEnvelope(remoteAddress: address, data: ByteBuffer(string: text))
        try await self.channel.writeAndFlush(envelope).get()
        return try await promise.futureResult.get()
    }

    private final class Echo: ChannelInboundHandler, Sendable {
        typealias InboundIn = AddressedEnvelope<ByteBuffer>
        typealias OutboundOut = AddressedEnvelope<ByteBuffer>

        private let name: String?
        private let state: NIOLockedValueBox<State>

        init(_ name: String?, _ state: NIOLockedValueBox<State>) {
            self.name = name
            self.state = state
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            let envelope = self.unwrapInboundIn(data)
            let text = String(buffer: envelope.data)
            guard let name = self.name else {
                self.state.withLockedValue { $0.awaited.isEmpty ? nil : $0.awaited.removeFirst() }?.succeed(text)
                return
            }
            self.state.withLockedValue { _ = $0.senders.insert(envelope.remoteAddress.port ?? 0) }
            let response = AddressedEnvelope(
                remoteAddress: envelope.remoteAddress,
                data: ByteBuffer(string: "\(name):\(text)")
            )
            context.writeAndFlush(self.wrapOutboundOut(response), promise: nil)
        }
    }
}

/// A cleartext HTTP/2 server that responds with its name, and delays responses to `/held`.
private final class NamedHTTP2Server: Sendable {
    private let channel: any Channel
    private let state = NIOLockedValueBox(State())

    fileprivate struct State {
        var accepted = 0
        var held: [@Sendable () -> Void] = []
    }

    init(_ name: String) async throws {
        let state = self.state
        self.channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                state.withLockedValue { $0.accepted += 1 }
                return channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(Connection(name, state))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
    }

    deinit { self.channel.close(promise: nil) }

    var accepted: Int { self.state.withLockedValue { $0.accepted } }
    var heldCount: Int { self.state.withLockedValue { $0.held.count } }

    var backend: Pool.Backend {
        let port = self.channel.localAddress?.port ?? 0
        return Sample.backend("framed", .ip("127.0.0.1", port: port))
    }

    func release() {
        let held = self.state.withLockedValue { state in
            defer { state.held = [] }
            return state.held
        }
        for response in held { response() }
    }

    private final class Connection: ChannelInboundHandler, StreamDelegateFactory, @unchecked Sendable {
        typealias InboundIn = ByteBuffer

        private let name: String
        private let state: NIOLockedValueBox<State>
        private let session = HTTP2Session(
            HTTP2Configuration(
                requestLimits: HeadLimits(headerSize: 8_192, headerCount: 50),
                maxConcurrentStreams: 100,
                supportsExtendedConnect: false
            ),
            isSecure: false,
            bufferPool: HeaderBufferPool(nextRandomUInt64: { 0 })
        )

        init(_ name: String, _ state: NIOLockedValueBox<State>) {
            self.name = name
            self.state = state
            self.session.delegate = self
        }

        func makeDelegate(for stream: MultiplexedHTTPStream) -> any MultiplexedHTTPStreamDelegate {
            Exchange(stream, self)
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            self.unwrapInboundIn(data).withUnsafeReadableBytes { self.session.receive($0, now: 0) }
            self.session.dispatchEvents()
            self.flush(context.channel)
        }

        private func flush(_ channel: any Channel) {
            var bytes = ByteBuffer()
            bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: 32_768) { self.session.writeOutput(into: $0) }
            channel.writeAndFlush(bytes, promise: nil)
        }

        func channelActive(context: ChannelHandlerContext) { self.channel = context.channel }

        private var channel: (any Channel)?

        /// Responds immediately, or on release for `/held`.
        func handle(_ exchange: Exchange) {
            let response: @Sendable () -> Void = {
                exchange.respond("HTTP/1.1 200 OK\r\nContent-Length: \(self.name.utf8.count)\r\n\r\n", self.name)
                if let channel = self.channel { self.flush(channel) }
            }
            guard exchange.isHeld, let loop = self.channel?.eventLoop else { return response() }
            self.state.withLockedValue { $0.held.append { loop.execute(response) } }
        }
    }

    private final class Exchange: MultiplexedHTTPStreamDelegate, @unchecked Sendable {
        private let stream: MultiplexedHTTPStream
        private let connection: Connection
        private var (text, body) = (ByteBuffer(), ByteBuffer())

        init(_ stream: MultiplexedHTTPStream, _ connection: Connection) {
            self.stream = stream
            self.connection = connection
        }

        var isHeld: Bool { String(buffer: self.text).hasPrefix("GET /held ") }
        var pendingOutboundBytes: Int { self.body.readableBytes }

        func bufferInbound(_ bytes: UnsafeRawBufferPointer) { self.text.writeBytes(bytes) }

        func drainOutbound(into target: UnsafeMutableRawBufferPointer) {
            if let bytes = self.body.readBytes(length: target.count) { target.copyBytes(from: bytes) }
        }

        func streamChanged(_ news: StreamEvents) {
            if news.contains(.inboundMessageComplete) { self.connection.handle(self) }
        }

        func respond(_ head: String, _ body: String) {
            _ = Array(head.utf8).withUnsafeBytes {
                self.stream.sendResponseHeads($0, parsedHeaders: UnsafeBufferPointer(start: nil, count: 0))
            }
            self.stream.responsePayloadBuffered(self.body.writeString(body))
            self.stream.flush()
        }
    }
}

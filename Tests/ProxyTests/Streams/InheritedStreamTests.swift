import Base
import Glibc
import Logging
import NIOCore
import NIOPosix
import Systemd
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import EventLoops
@testable import Proxy

/// A listening socket that systemd passes to all instances of a host.
@Suite(.sockets, .timeLimit(.minutes(3))) struct InheritedStreamTests {
    private let group = MultiThreadedEventLoopGroup.singleton

    @Test func all_connections_are_served_while_instances_stop() async throws {
        let backend = try await ServerBootstrap(group: self.group)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(Greeter()) }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        let address = try #require(backend.localAddress)
        // The socket that systemd holds while instances start and stop.
        let held = Glibc.socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
        defer { close(held) }
        let any = try SocketAddress(ipAddress: "127.0.0.1", port: 0)
        try #require(any.withSockAddr { bind(held, $0, socklen_t($1)) } == 0)
        try #require(listen(held, 64) == 0)
        let boundAddress = try #require(ListeningSocket.boundAddress(of: held))
        let first = try await self.server(on: held, backend: address)
        let second = try await self.server(on: held, backend: address)
        for _ in 0..<20 { #expect(try await self.greeting(at: boundAddress) == "hello") }
        await first.stopAccepting()
        #expect(await first.drain(deadline: .now + .seconds(20)).exchanges == 0)
        await first.shutdown()
        for _ in 0..<20 { #expect(try await self.greeting(at: boundAddress) == "hello") }
        await second.shutdown()
        try await backend.close()
    }

    private func server(on socket: CInt, backend: SocketAddress) async throws -> ProxyServer {
        let yaml = """
            listeners:
              lines: {socket: lines, protocol: tcp, pool: main}
            pools:
              main: {backends: ["\(Endpoint(backend).text)"]}
            """
        let server = try ProxyServer(
            configuration: try Configuration.load(yaml: yaml, file: "") { _ in nil },
            nodeName: "lb-1",
            workerFactory: .dedicatedThreads(count: 2),
            controlLoop: self.group.next(),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            inheritedSockets: [InheritedSocket(name: "lines", descriptor: socket, kind: .stream)],
            seed: 1
        )
        try await server.bindListeners()
        await server.start()
        try await server.beginAccepting()
        return server
    }

    /// Connects and reads until the connection closes.
    private func greeting(at address: SocketAddress) async throws -> String {
        let received = self.group.next().makePromise(of: String.self)
        ClientBootstrap(group: self.group)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(TextCollector(received))
                }
            }
            .connect(to: address)
            .whenFailure { received.fail($0) }
        return try await received.futureResult.get()
    }
}

/// Sends a greeting and closes.
private final class Greeter: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    func channelActive(context: ChannelHandlerContext) {
        context.writeAndFlush(self.wrapOutboundOut(ByteBuffer(string: "hello")), promise: nil)
        context.close(promise: nil)
    }
}

/// Reports all received text when the connection closes.
private final class TextCollector: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let received: EventLoopPromise<String>
    private var text = ""

    init(_ received: EventLoopPromise<String>) { self.received = received }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        self.text += String(buffer: self.unwrapInboundIn(data))
    }

    func channelInactive(context: ChannelHandlerContext) { self.received.succeed(self.text) }
}

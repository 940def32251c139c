import Backends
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

/// A socket that systemd passes to all instances of a host.
@Suite(.sockets, .timeLimit(.minutes(3))) struct InheritedDatagramTests {
    private let group = MultiThreadedEventLoopGroup.singleton

    @Test func all_datagrams_get_responses_while_instances_stop() async throws {
        let backend = try await self.socket(Echo())
        let address = try #require(backend.localAddress)
        // The socket that systemd holds while instances start and stop.
        let held = Glibc.socket(AF_INET, CInt(SOCK_DGRAM.rawValue), 0)
        defer { close(held) }
        let any = try SocketAddress(ipAddress: "127.0.0.1", port: 0)
        try #require(any.withSockAddr { bind(held, $0, socklen_t($1)) } == 0)
        let (received, continuation) = AsyncStream.makeStream(of: String.self)
        let client = try await self.socket(DatagramRecorder(continuation))
        let boundAddress = try #require(ListeningSocket.boundAddress(of: held))
        func send(_ round: String) async throws {
            let requests = Set((0..<50).map { "\(round) \($0)" })
            for request in requests {
                try await client.writeAndFlush(
                    AddressedEnvelope(remoteAddress: boundAddress, data: ByteBuffer(string: request))
                )
            }
            var responses: Set<String> = []
            for await response in received {
                responses.insert(response)
                if responses.count == requests.count { break }
            }
            #expect(responses == requests)
        }
        let first = try await self.server(on: held, backend: address)
        let second = try await self.server(on: held, backend: address)
        try await send("both")
        await first.stopAccepting()
        #expect(await first.drain(deadline: .now + .seconds(20)).exchanges == 0)
        await first.shutdown()
        try await send("one")
        await second.shutdown()
        try await client.close()
        try await backend.close()
    }

    @Test func failover_copies_stay_within_their_budget() async throws {
        let (received, continuation) = AsyncStream.makeStream(of: String.self)
        let backend = try await self.socket(DatagramRecorder(continuation))
        let held = Glibc.socket(AF_INET, CInt(SOCK_DGRAM.rawValue), 0)
        defer { close(held) }
        let any = try SocketAddress(ipAddress: "127.0.0.1", port: 0)
        try #require(any.withSockAddr { bind(held, $0, socklen_t($1)) } == 0)
        let address = try #require(ListeningSocket.boundAddress(of: held))
        let server = try await self.server(on: held, backend: try #require(backend.localAddress))
        let budget = try #require(server.workers[0].udpListeners?.failoverBudget)
        budget.setLimit(4_000)
        var (clients, datagrams) = ([any Channel](), received.makeAsyncIterator())
        for _ in 0..<10 {
            clients.append(try await self.socket(Echo()))
            let data = ByteBuffer(repeating: 120, count: 1_000)
            try await clients.last?.writeAndFlush(AddressedEnvelope(remoteAddress: address, data: data))
            _ = await datagrams.next()
            _ = await server.pingWorkers()
        }
        #expect(budget.bufferedBytes == 3_000)
        await server.stopAccepting()
        _ = await server.drain(deadline: .now)
        await server.shutdown()
        #expect(budget.bufferedBytes == 0)
        for channel in clients + [backend] { try await channel.close() }
    }

    private func server(on socket: CInt, backend: SocketAddress) async throws -> ProxyServer {
        let yaml = """
            listeners:
              dns: {socket: dns, protocol: udp, pool: main, sessions: {responses: 1}}
            pools:
              main: {backends: ["\(Endpoint(backend).text)"]}
            """
        let server = try ProxyServer(
            configuration: try Configuration.load(yaml: yaml, file: "") { _ in nil },
            nodeName: "lb-1",
            workerFactory: .dedicatedThreads(count: 2),
            controlLoop: self.group.next(),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            inheritedSockets: [InheritedSocket(name: "dns", descriptor: socket, kind: .datagram)],
            seed: 1
        )
        try await server.bindListeners()
        await server.start()
        try await server.beginAccepting()
        return server
    }

    private func socket(_ handler: some ChannelInboundHandler & Sendable) async throws -> any Channel {
        try await DatagramBootstrap(group: self.group)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(handler) }
            }
            .bind(host: "127.0.0.1", port: 0).get()
    }
}

/// Sends everything back.
private final class Echo: ChannelInboundHandler, Sendable {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>
    typealias OutboundOut = AddressedEnvelope<ByteBuffer>

    func channelRead(context: ChannelHandlerContext, data: NIOAny) { context.writeAndFlush(data, promise: nil) }
}

/// Reports the datagrams that it receives.
private final class DatagramRecorder: ChannelInboundHandler, Sendable {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    private let received: AsyncStream<String>.Continuation

    init(_ received: AsyncStream<String>.Continuation) { self.received = received }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        self.received.yield(String(buffer: self.unwrapInboundIn(data).data))
    }
}

import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

@testable import Cluster

/// A NAT in front of one node, for UDP and TCP.
///
/// Source and destination are both translated, so neither the node nor its peers see each other's real addresses.
final class TestNAT: Sendable {
    /// The address for peers, which is the same for UDP and TCP.
    let address: SocketAddress
    private let datagrams: any Channel
    private let streams: any Channel
    private let state: NIOLockedValueBox<State>

    fileprivate struct State {
        /// The address of the node; nil while there is none.
        var target: SocketAddress?
        /// The sockets from which the peers reach the node, by the peers' addresses.
        var mappings: [SocketAddress: any Channel] = [:]
        var channels: [any Channel] = []
    }

    private init(datagrams: any Channel, streams: any Channel, state: NIOLockedValueBox<State>) throws {
        guard let address = datagrams.localAddress else { throw ChannelError.unknownLocalAddress }
        self.address = address
        self.datagrams = datagrams
        self.streams = streams
        self.state = state
    }

    /// The address as an entry of `join`.
    var seed: ClusterSettings.Seed { .init(host: self.address.ipAddress ?? "", port: self.address.port ?? 0) }

    /// Opens both sockets at one port of the kernel's choice.
    static func open() async throws -> TestNAT {
        let state = NIOLockedValueBox(State())
        while true {
            let datagrams = try await DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(PeerHandler(state: state))
                    }
                }
                .bind(host: "127.0.0.1", port: 0).get()
            guard let address = datagrams.localAddress else { throw ChannelError.unknownLocalAddress }
            let streams = try? await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .childChannelOption(.autoRead, value: false)
                .childChannelInitializer { Self.connect($0, state) }
                .bind(to: address).get()
            if let streams { return try TestNAT(datagrams: datagrams, streams: streams, state: state) }
            // Another process has the port for TCP.
            try await datagrams.close()
        }
    }

    /// Forwards to this node from now on.
    func forward(to seed: ClusterSettings.Seed) throws {
        let address = try SocketAddress(ipAddress: seed.host, port: seed.port)
        self.state.withLockedValue { $0.target = address }
    }

    /// Closes everything.
    func close() async {
        let channels = self.state.withLockedValue { Array($0.mappings.values) + $0.channels }
        for channel in [self.datagrams, self.streams] + channels { try? await channel.close() }
    }

    /// Connects to the node for a peer's connection.
    private static func connect(_ front: any Channel, _ state: NIOLockedValueBox<State>) -> EventLoopFuture<Void> {
        guard let target = state.withLockedValue({ $0.target }) else {
            return front.eventLoop.makeFailedFuture(ChannelError.eof)
        }
        state.withLockedValue { $0.channels.append(front) }
        let back = ClientBootstrap(group: front.eventLoop)
            .channelInitializer { back in
                back.eventLoop.makeCompletedFuture {
                    try back.pipeline.syncOperations.addHandler(Pipe(to: front))
                    try front.pipeline.syncOperations.addHandler(Pipe(to: back))
                }
            }
            .connect(to: target)
        return back.flatMap { _ in front.setOption(.autoRead, value: true) }
    }

    /// Receives the peers' datagrams.
    private final class PeerHandler: ChannelInboundHandler {
        typealias InboundIn = AddressedEnvelope<ByteBuffer>

        private let state: NIOLockedValueBox<State>

        init(state: NIOLockedValueBox<State>) {
            self.state = state
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            let envelope = self.unwrapInboundIn(data)
            guard let target = self.state.withLockedValue({ $0.target }) else { return }
            let front = context.channel
            let source = envelope.remoteAddress
            let known = self.state.withLockedValue { $0.mappings[source] }
            let mapping =
                known.map { context.eventLoop.makeSucceededFuture($0) } ?? Self.open(source, front, self.state)
            mapping.whenSuccess { channel in
                channel.writeAndFlush(AddressedEnvelope(remoteAddress: target, data: envelope.data), promise: nil)
            }
        }

        private static func open(
            _ source: SocketAddress,
            _ front: any Channel,
            _ state: NIOLockedValueBox<State>
        ) -> EventLoopFuture<any Channel> {
            DatagramBootstrap(group: front.eventLoop)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(NodeHandler(front: front, source: source))
                    }
                }
                .bind(host: "127.0.0.1", port: 0)
                .map { channel in
                    state.withLockedValue { state in
                        if let older = state.mappings.updateValue(channel, forKey: source) {
                            state.channels.append(older)
                        }
                    }
                    return channel
                }
        }
    }

    /// Receives the node's datagrams to one peer.
    private final class NodeHandler: ChannelInboundHandler {
        typealias InboundIn = AddressedEnvelope<ByteBuffer>

        private let front: any Channel
        private let source: SocketAddress

        init(front: any Channel, source: SocketAddress) {
            self.front = front
            self.source = source
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            let envelope = self.unwrapInboundIn(data)
            let response = AddressedEnvelope(remoteAddress: self.source, data: envelope.data)
            self.front.writeAndFlush(response, promise: nil)
        }
    }

    /// Forwards one connection's bytes to another.
    private final class Pipe: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let other: any Channel

        init(to other: any Channel) {
            self.other = other
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            self.other.writeAndFlush(self.unwrapInboundIn(data), promise: nil)
        }

        func channelInactive(context: ChannelHandlerContext) {
            self.other.close(promise: nil)
        }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            context.close(promise: nil)
        }
    }
}

import NIOConcurrencyHelpers
import NIOCore
import NIOPosix

@testable import Cluster

/// A TCP server that sends the same bytes on each connection, whatever it receives.
final class FixedReplyServer: Sendable {
    /// The number of accepted connections, and how many of these the other side has ended.
    struct Record: Sendable {
        var opened = 0
        var closed = 0
    }

    let record: Watched<Record>
    let seed: ClusterSettings.Seed
    private let channel: any Channel
    private let connections: NIOLockedValueBox<[any Channel]>

    private init(
        channel: any Channel,
        record: Watched<Record>,
        connections: NIOLockedValueBox<[any Channel]>
    ) throws {
        guard let address = channel.localAddress, let port = address.port else {
            throw ChannelError.unknownLocalAddress
        }
        self.seed = ClusterSettings.Seed(host: address.ipAddress ?? "", port: port)
        self.channel = channel
        self.record = record
        self.connections = connections
    }

    /// Listens at a port that the kernel chooses, and sends these bytes on each connection.
    static func open(replying reply: [UInt8] = []) async throws -> FixedReplyServer {
        let record = Watched(Record())
        let connections = NIOLockedValueBox<[any Channel]>([])
        let channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                connections.withLockedValue { $0.append(channel) }
                return channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(ReplyHandler(reply: reply, record: record))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        return try FixedReplyServer(channel: channel, record: record, connections: connections)
    }

    /// Closes the listener and all connections.
    func close() async {
        let connections = self.connections.withLockedValue { $0 }
        for channel in [self.channel] + connections { try? await channel.close() }
    }

    private final class ReplyHandler: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer

        private let reply: [UInt8]
        private let record: Watched<Record>

        init(reply: [UInt8], record: Watched<Record>) {
            self.reply = reply
            self.record = record
        }

        func channelActive(context: ChannelHandlerContext) {
            self.record.change { $0.opened += 1 }
            guard !self.reply.isEmpty else { return }
            context.writeAndFlush(self.wrapOutboundOut(ByteBuffer(bytes: self.reply)), promise: nil)
        }

        func channelInactive(context: ChannelHandlerContext) {
            self.record.change { $0.closed += 1 }
        }

        func errorCaught(context: ChannelHandlerContext, error: any Error) {
            context.close(promise: nil)
        }
    }
}

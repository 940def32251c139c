import NIOCore
import NIOPosix

/// Reads the response to a UDP health check, which is the first datagram received.
///
/// Confined to its event loop.
final class DatagramCheckHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    /// The maximum UDP payload size in bytes.
    private static let responseMax = 65_507

    private let expected: [UInt8]
    private var ended: ((Bool?) -> Void)?

    private init(expecting bytes: [UInt8], ended: @escaping (Bool?) -> Void) {
        self.expected = bytes
        self.ended = ended
    }

    /// Opens a UDP socket for one check.
    ///
    /// `ended` is called once with whether the response contains `bytes`, or with nil if the port is unreachable.
    static func connect(
        to address: SocketAddress,
        on eventLoop: any EventLoop,
        expecting bytes: [UInt8],
        ended: @escaping (Bool?) -> Void
    ) -> EventLoopFuture<any Channel> {
        let handler = DatagramCheckHandler(expecting: bytes, ended: ended)
        return DatagramBootstrap(group: eventLoop)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: Self.responseMax))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(handler) }
            }
            .connect(to: address)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let response = self.unwrapInboundIn(data).data
        self.end(response.withUnsafeReadableBytes { $0.contains(self.expected) })
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // Nothing listens at the address (ICMP).
        self.end(nil)
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { self.end(nil) }

    private func end(_ isExpected: Bool?) {
        let ended = self.ended
        self.ended = nil
        ended?(isExpected)
    }
}

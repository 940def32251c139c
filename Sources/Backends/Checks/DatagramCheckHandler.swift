import NIOCore
import NIOPosix

/// Reads the response to a UDP health check, which is the first datagram received.
///
/// Confined to its event loop.
final class DatagramCheckHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    /// The maximum UDP payload size in bytes.
    private static let maxResponseSize = 65_507

    private let expected: [UInt8]
    private var onCompletion: ((Bool?) -> Void)?

    private init(expecting bytes: [UInt8], onCompletion: @escaping (Bool?) -> Void) {
        self.expected = bytes
        self.onCompletion = onCompletion
    }

    /// Opens a UDP socket for one check.
    ///
    /// The callback runs once with whether the response contains `bytes`, or with nil if the port is unreachable.
    static func connect(
        to address: SocketAddress,
        on eventLoop: any EventLoop,
        expecting bytes: [UInt8],
        onCompletion: @escaping (Bool?) -> Void
    ) -> EventLoopFuture<any Channel> {
        let handler = DatagramCheckHandler(expecting: bytes, onCompletion: onCompletion)
        return DatagramBootstrap(group: eventLoop)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: Self.maxResponseSize))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(handler) }
            }
            .connect(to: address)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let response = self.unwrapInboundIn(data).data
        self.complete(response.withUnsafeReadableBytes { $0.contains(self.expected) })
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // Nothing listens at the address (ICMP).
        self.complete(nil)
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { self.complete(nil) }

    private func complete(_ isExpected: Bool?) {
        let onCompletion = self.onCompletion
        self.onCompletion = nil
        onCompletion?(isExpected)
    }
}

import Base
import EventLoops
import NIOCore
import NIOPosix

/// Reads the response to a UDP health check, which is the first datagram received.
///
/// Confined to its event loop.
final class UDPHealthCheckHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    /// The maximum UDP payload size in bytes.
    private static let maxResponseSize = 65_507

    private let expectedBytes: [UInt8]
    private var onCompletion: ((Bool?) -> Void)?

    private init(expecting bytes: [UInt8], onCompletion: @escaping (Bool?) -> Void) {
        self.expectedBytes = bytes
        self.onCompletion = onCompletion
    }

    /// Opens a UDP socket for one check.
    ///
    /// The callback runs once with whether the response contains `bytes`, or with nil if the port is unreachable.
    static func connect(
        to address: SocketAddress,
        from source: SocketAddress? = nil,
        on eventLoop: any EventLoop,
        expecting bytes: [UInt8],
        onCompletion: @escaping (Bool?) -> Void
    ) -> EventLoopFuture<any Channel> {
        let handler = UDPHealthCheckHandler(expecting: bytes, onCompletion: onCompletion)
        let bootstrap: DatagramBootstrap = DatagramBootstrap(group: eventLoop)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: Self.maxResponseSize))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try DescriptorBudget.requireRoom(for: .background)
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
        guard let source else { return bootstrap.connect(to: address) }
        return bootstrap.bind(to: source).flatMap { channel in
            channel.connect(to: address).always { if case .failure = $0 { channel.close(promise: nil) } }.map {
                channel
            }
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let response = self.unwrapInboundIn(data).data
        self.complete(isExpectedResponse: response.withUnsafeReadableBytes { $0.contains(self.expectedBytes) })
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // An ICMP error reported that nothing listens at the backend's UDP address.
        self.complete(isExpectedResponse: nil)
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { self.complete(isExpectedResponse: nil) }

    private func complete(isExpectedResponse: Bool?) {
        let onCompletion = self.onCompletion
        self.onCompletion = nil
        onCompletion?(isExpectedResponse)
    }
}

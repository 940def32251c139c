import HTTPWire
import NIOCore

/// Discards an optional PROXY header, which some load balancers also send with their health checks.
///
/// The header's addresses are never used, so any peer may send one.
final class ProxyProtocolHeaderSkipper: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    /// The buffered bytes that may be the start of a PROXY protocol header, or nil once input is passed through.
    private var partialHeader: ByteBuffer? = ByteBuffer()

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard var bytes = partialHeader.take() else { return context.fireChannelRead(data) }
        bytes.writeImmutableBuffer(unwrapInboundIn(data))
        switch bytes.withUnsafeReadableBytes(ProxyProtocolHeader.parse) {
        case .incomplete where bytes.readableBytes <= ControlServerLimits.maxHeaderSize:
            partialHeader = bytes
            return
        case .complete(_, let length): bytes.moveReaderIndex(forwardBy: length)
        // Pass an invalid or oversized PROXY header on to the HTTP parser, which responds with 400.
        case .incomplete, .failed: break
        }
        if bytes.readableBytes > 0 { context.fireChannelRead(wrapInboundOut(bytes)) }
    }
}

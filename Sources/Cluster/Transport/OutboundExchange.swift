import Gossip
import NIOCore

/// An outgoing connection to another member: writes the request, reads the response, and closes.
final class OutboundExchange: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    enum Outcome {
        case responded([UInt8])
        /// The response failed the header check after this many bytes.
        case dropped(PacketDropReason, bytes: Int)
        /// The member could not be reached, or the connection broke.
        case failed
        /// The member accepted the connection, and closed it without a response.
        case noResponse
        /// The connect or the response timed out.
        case timeout(isConnected: Bool)
    }

    /// Called with the result; nil once it was called.
    var completion: ((Outcome) -> Void)?
    /// The timeout of the exchange.
    var timeoutTask: Scheduled<Void>?

    private let request: [UInt8]
    private var frame: FrameBuffer
    private let precheck: ([UInt8]) -> PacketDropReason?
    private var context: ChannelHandlerContext?
    private var isFinished = false
    private var isConnected = false

    init(request: [UInt8], frame: FrameBuffer, precheck: @escaping ([UInt8]) -> PacketDropReason?) {
        self.request = request
        self.frame = frame
        self.precheck = precheck
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
    }

    func channelActive(context: ChannelHandlerContext) {
        guard !self.isFinished else { return context.close(promise: nil) }
        self.isConnected = true
        let bytes = FrameBuffer.encode(self.request, allocator: context.channel.allocator)
        context.writeAndFlush(self.wrapOutboundOut(bytes), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !self.isFinished else { return }
        self.frame.append(self.unwrapInboundIn(data))
        while true {
            switch self.frame.next() {
            case .incomplete:
                return
            case .header(let header):
                if let reason = self.precheck(header) {
                    return self.complete(.dropped(reason, bytes: self.frame.count))
                }
            case .oversized:
                return self.complete(.dropped(.oversized, bytes: self.frame.count))
            case .complete(let response):
                return self.complete(.responded(response))
            }
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.complete(self.isConnected ? .noResponse : .failed)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // A peer that closes without reading the whole request causes a reset.
        self.complete(self.isConnected ? .noResponse : .failed)
    }

    func timeOut() { self.complete(.timeout(isConnected: self.isConnected)) }

    /// Completes the exchange, at most once.
    func complete(_ end: Outcome) {
        guard !self.isFinished else { return }
        self.isFinished = true
        self.timeoutTask?.cancel()
        self.context?.close(promise: nil)
        let completion = self.completion
        self.completion = nil
        completion?(end)
    }
}

import Gossip
import NIOCore

/// An outgoing connection to another member: writes the request, reads the response, and closes.
final class OutboundGossipHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    enum Outcome {
        case responded([UInt8])
        /// The response was dropped because of its frame header, after `bytes` bytes had been read.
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
    /// The timer that fails the gossip TCP request if no response arrives in time.
    var timeoutTask: Scheduled<Void>?

    private let request: [UInt8]
    private var frameDecoder: GossipFrameDecoder
    private let validateResponseHeader: ([UInt8]) -> PacketDropReason?
    private var context: ChannelHandlerContext?
    private var isFinished = false
    private var isConnected = false

    init(request: [UInt8], frame: GossipFrameDecoder, precheck: @escaping ([UInt8]) -> PacketDropReason?) {
        self.request = request
        self.frameDecoder = frame
        self.validateResponseHeader = precheck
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
        let bytes = GossipFrameDecoder.encode(self.request, allocator: context.channel.allocator)
        context.writeAndFlush(self.wrapOutboundOut(bytes), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !self.isFinished else { return }
        self.frameDecoder.append(self.unwrapInboundIn(data))
        while true {
            switch self.frameDecoder.next() {
            case .incomplete:
                return
            case .header(let header):
                if let reason = self.validateResponseHeader(header) {
                    return self.complete(.dropped(reason, bytes: self.frameDecoder.bufferedByteCount))
                }
            case .oversized:
                return self.complete(.dropped(.oversized, bytes: self.frameDecoder.bufferedByteCount))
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

    /// Finishes the TCP request with this outcome, unless it has already finished.
    func complete(_ outcome: Outcome) {
        guard !self.isFinished else { return }
        self.isFinished = true
        self.timeoutTask?.cancel()
        self.context?.close(promise: nil)
        let completion = self.completion
        self.completion = nil
        completion?(outcome)
    }
}

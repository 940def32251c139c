import Glibc
import Gossip
import NIOCore
import NIOPosix

/// An outgoing connection to another member, which carries one request at a time.
///
/// It opens with its first request, and stays open after a response until its owner closes it. Confined to its event
/// loop.
final class OutboundGossipHandler: ChannelInboundHandler, IdleConnection {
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

    struct Request {
        /// The encrypted request.
        var frame: [UInt8]
        /// Returns a reason to drop the response, given its header.
        var validateResponseHeader: ([UInt8]) -> PacketDropReason?
        /// Called once with the result, unless ``OutboundGossipHandler/close()`` comes first.
        var completion: (Outcome) -> Void
    }

    let address: PeerAddress
    /// The duration of the TCP handshake, which is about one round trip; nil until the connection is established.
    private(set) var handshakeTime: TimeAmount?
    /// Called once when the connection closes, for whatever reason.
    var onClose: (() -> Void)?

    private let maxFrameSize: Int
    private let idleConnections: IdleConnectionSet
    private let eventLoop: any EventLoop
    private let createdAt: NIODeadline
    private var context: ChannelHandlerContext?
    private var request: Request?
    private var frameDecoder: GossipFrameDecoder
    private var timeoutTask: Scheduled<Void>?
    private var isReused: Bool = false
    private(set) var isClosed: Bool = false

    init(address: PeerAddress, maxFrameSize: Int, idleConnections: IdleConnectionSet, eventLoop: any EventLoop) {
        (self.address, self.maxFrameSize, self.idleConnections) = (address, maxFrameSize, idleConnections)
        (self.eventLoop, self.createdAt) = (eventLoop, eventLoop.now)
        self.frameDecoder = GossipFrameDecoder(maxSize: maxFrameSize)
    }

    var isConnected: Bool { self.handshakeTime != nil }

    /// Sends a request; the timeout includes the time to connect.
    func send(_ request: Request, timeout: TimeAmount) {
        assert(self.request == nil && !self.isClosed)
        let bound: NIOLoopBound<OutboundGossipHandler> = NIOLoopBound(self, eventLoop: self.eventLoop)
        (self.request, self.isReused) = (request, self.isConnected)
        self.timeoutTask = self.eventLoop.scheduleTask(in: timeout) {
            bound.value.fail(.timeout(isConnected: bound.value.isConnected))
        }
        guard !self.isReused else { return self.writeRequest() }
        ClientBootstrap(group: self.eventLoop)
            .connectTimeout(timeout)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try bound.value.idleConnections.makeRoomForConnection()
                    try channel.pipeline.syncOperations.addHandler(bound.value)
                }
            }
            .connect(to: self.address.socketAddress)
            .whenFailure { _ in bound.value.fail(.failed) }
    }

    /// Closes the connection, and abandons the current request without completing it.
    func close() {
        guard !self.isClosed else { return }
        // After an orderly close, the kernel would go on retransmitting the request, which may have been sent again.
        if self.isReused, self.request != nil, let socket = self.context?.channel as? any SocketOptionProvider {
            _ = socket.setSoLinger(linger(l_onoff: 1, l_linger: 0))
        }
        (self.isClosed, self.request) = (true, nil)
        self.timeoutTask.take()?.cancel()
        self.context?.close(promise: nil)
        self.onClose.take()?()
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
    }

    func channelActive(context: ChannelHandlerContext) {
        guard !self.isClosed else { return context.close(promise: nil) }
        self.handshakeTime = self.eventLoop.now - self.createdAt
        self.writeRequest()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // A member sends nothing unless it is asked.
        guard let request = self.request else { return self.close() }
        self.frameDecoder.append(self.unwrapInboundIn(data))
        while true {
            switch self.frameDecoder.next() {
            case .incomplete:
                return
            case .header(let header):
                if let reason = request.validateResponseHeader(header) {
                    return self.fail(.dropped(reason, bytes: self.frameDecoder.bufferedByteCount))
                }
            case .oversized:
                return self.fail(.dropped(.oversized, bytes: self.frameDecoder.bufferedByteCount))
            case .complete(let response):
                (self.request, self.frameDecoder) = (nil, GossipFrameDecoder(maxSize: self.maxFrameSize))
                self.timeoutTask.take()?.cancel()
                return request.completion(.responded(response))
            }
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        self.fail(self.isConnected ? .noResponse : .failed)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // A peer that closes without reading the whole request causes a reset.
        self.fail(self.isConnected ? .noResponse : .failed)
    }

    private func writeRequest() {
        guard let context = self.context, let request = self.request else { return }
        let bytes: ByteBuffer = GossipFrameDecoder.encode(request.frame, allocator: context.channel.allocator)
        context.writeAndFlush(self.wrapOutboundOut(bytes), promise: nil)
    }

    /// Closes the connection, and completes the current request, if any.
    private func fail(_ outcome: Outcome) {
        let request: Request? = self.request
        self.close()
        request?.completion(outcome)
    }
}

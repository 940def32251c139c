import Gossip
import NIOCore

/// An incoming connection from another member: reads its request, writes the response, and closes.
final class InboundGossipHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum State {
        /// Reading the request.
        case reading(GossipFrameDecoder)
        /// Writing the response.
        case responding
        /// The connection is closed, and further input is ignored.
        case closed
    }

    private let server: GossipTCPServer
    private var state: State
    private var context: ChannelHandlerContext?
    private var timeoutTask: Scheduled<Void>?
    private(set) var remoteAddress: SocketAddress?
    /// The request bytes counted against the server's buffer limit.
    private(set) var bufferedBytes = 0

    init(server: GossipTCPServer) {
        self.server = server
        self.state = .reading(GossipFrameDecoder(maxSize: server.maxFrameSize, headerSize: SealedMessageHeader.maxSize))
    }

    var isResponding: Bool {
        if case .responding = self.state { true } else { false }
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
    }

    func channelActive(context: ChannelHandlerContext) {
        self.remoteAddress = context.remoteAddress
        self.server.addConnection(self)
        let exchange = NIOLoopBound(self, eventLoop: context.eventLoop)
        self.timeoutTask = context.eventLoop.scheduleTask(in: self.server.timeout) {
            exchange.value.closeAfterFailure(.timeout)
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard case .reading(var frame) = self.state else { return }
        // Temporarily clear the state so that the frame buffer is uniquely referenced, which avoids copy-on-write.
        self.state = .closed
        let bytes = self.unwrapInboundIn(data)
        frame.append(bytes)
        self.bufferedBytes += bytes.readableBytes
        guard self.server.reserveBufferBytes(bytes.readableBytes, by: self) else { return self.drop(.oversized) }
        while true {
            switch frame.next() {
            case .incomplete:
                self.state = .reading(frame)
                return
            case .header(let header):
                if let reason = self.server.callbacks.validateHeader(header) { return self.drop(reason) }
            case .oversized:
                return self.drop(.oversized)
            case .complete(let request):
                return self.respond(to: request)
            }
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        if case .reading = self.state {
            self.server.callbacks.onConnectionFailed(.failed, self.remoteAddress, self.bufferedBytes)
        }
        self.state = .closed
        self.timeoutTask?.cancel()
        self.server.removeConnection(self)
        self.context = nil
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    /// Closes the connection at once.
    func close() {
        self.state = .closed
        self.context?.close(promise: nil)
    }

    /// Releases the partially read request's buffer space and closes the connection.
    func evict() {
        self.releaseBuffer()
        self.close()
    }

    private func releaseBuffer() {
        self.server.releaseBufferBytes(self.bufferedBytes)
        self.bufferedBytes = 0
    }

    private func respond(to request: [UInt8]) {
        self.releaseBuffer()
        guard let response = self.server.callbacks.respond(request, self.remoteAddress), let context = self.context
        else {
            return self.close()
        }
        self.state = .responding
        let written = context.eventLoop.makePromise(of: Void.self)
        let exchange = NIOLoopBound(self, eventLoop: context.eventLoop)
        written.futureResult.whenComplete { result in
            let isWritten = if case .success = result { true } else { false }
            exchange.value.server.callbacks.onResponseWritten(isWritten, response.count)
            exchange.value.close()
        }
        let bytes = GossipFrameDecoder.encode(response, allocator: context.channel.allocator)
        context.writeAndFlush(self.wrapOutboundOut(bytes), promise: written)
    }

    private func drop(_ reason: PacketDropReason) {
        self.server.callbacks.onRequestDropped(reason, self.remoteAddress, self.bufferedBytes)
        self.close()
    }

    private func closeAfterFailure(_ outcome: GossipTrafficCounters.Outcome) {
        if case .reading = self.state {
            self.server.callbacks.onConnectionFailed(outcome, self.remoteAddress, self.bufferedBytes)
        }
        self.close()
    }
}

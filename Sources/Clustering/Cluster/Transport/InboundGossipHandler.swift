import Gossip
import NIOCore

/// An incoming connection from another member: reads a request, writes the response, and closes or waits for the next.
final class InboundGossipHandler: ChannelInboundHandler, IdleConnection {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private enum State {
        /// Reading the request.
        case reading(GossipFrameDecoder)
        /// Writing the response.
        case responding
        /// Waiting for the first byte of another request.
        case idle
        /// The connection is closed, and further input is ignored.
        case closed
    }

    private let server: GossipTCPServer
    private var state: State
    private var context: ChannelHandlerContext?
    /// Runs while the connection counts toward the server's connection limit.
    private var timeoutTask: Scheduled<Void>?
    private(set) var remoteAddress: SocketAddress?
    /// The request bytes counted against the server's buffer limit.
    private(set) var bufferedBytes = 0

    init(server: GossipTCPServer) {
        self.server = server
        self.state = .reading(GossipFrameDecoder(maxSize: server.maxFrameSize))
    }

    var isResponding: Bool {
        if case .responding = self.state { true } else { false }
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
    }

    func channelActive(context: ChannelHandlerContext) {
        self.remoteAddress = context.remoteAddress
        self.applyLimits(context)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if case .idle = self.state {
            self.server.idleConnections.remove(self)
            self.state = .reading(GossipFrameDecoder(maxSize: self.server.maxFrameSize))
        }
        self.read(self.unwrapInboundIn(data))
        // Most queries are complete by now, and so need no timer.
        switch self.state {
        case .reading, .responding: self.applyLimits(context)
        case .idle, .closed: break
        }
    }

    /// Subjects the current request to the server's connection limit and timeout, unless it already is.
    private func applyLimits(_ context: ChannelHandlerContext) {
        guard self.timeoutTask == nil else { return }
        let exchange = NIOLoopBound(self, eventLoop: context.eventLoop)
        self.timeoutTask = context.eventLoop.scheduleTask(in: self.server.timeout) {
            exchange.value.closeAfterFailure(.timeout)
        }
        self.server.addConnection(self)
    }

    private func read(_ bytes: ByteBuffer) {
        guard case .reading(var frame) = self.state else { return }
        // Temporarily clear the state so that the frame buffer is uniquely referenced, which avoids copy-on-write.
        self.state = .closed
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
        self.server.idleConnections.remove(self)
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
            exchange.value.server.callbacks.onResponseWritten(isWritten, response.frame.count)
            if isWritten, response.keepsAlive { exchange.value.becomeIdle() } else { exchange.value.close() }
        }
        let bytes = GossipFrameDecoder.encode(response.frame, allocator: context.channel.allocator)
        context.writeAndFlush(self.wrapOutboundOut(bytes), promise: written)
    }

    private func becomeIdle() {
        guard self.isResponding, self.server.idleConnections.add(self, seconds: IdleConnectionSet.inboundSeconds) else {
            return self.close()
        }
        self.state = .idle
        self.timeoutTask.take()?.cancel()
        self.server.removeConnection(self)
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

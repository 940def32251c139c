import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Responds with 503 and closes the connection when the node is overloaded.
///
/// It waits for the request first, since clients treat an unsolicited response as an error. Confined to its event loop.
final class OverloadRejectionHandler: TimerWheelEntry, ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// Empty SETTINGS, then GOAWAY with ENHANCE_YOUR_CALM (RFC 9113 sections 6.5 and 6.8).
    ///
    /// It tells an HTTP/2 client that no request was processed, so all may be retried elsewhere.
    private static let settingsAndGoAwayFrames = ByteBuffer(bytes: [
        0, 0, 0, 4, 0, 0, 0, 0, 0,
        0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 11,
    ])
    /// The maximum nanoseconds that a connection stays open after it is rejected for overload.
    private static let closeTimeout: UInt64 = 5_000_000_000

    private let worker: Worker
    private let listener: PerLoopListenerState
    /// Whether to send a 503.
    ///
    /// If false, the connection is closed immediately.
    private let sendsResponse: Bool
    private var context: ChannelHandlerContext?
    private var hasResponded = false

    init(_ dispatcher: ConnectionDispatcher, sendsResponse: Bool) {
        self.worker = dispatcher.worker
        self.listener = dispatcher.listener
        self.sendsResponse = sendsResponse
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        self.worker.clients.capacity.rejectionsInProgress.forceAcquire()
        self.worker.countOverloadRejection(on: self.listener)
        self.worker.timers.setDeadline(self, now: NIODeadline.now().uptimeNanoseconds, after: Self.closeTimeout)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        self.worker.timers.remove(self)
        self.worker.clients.capacity.rejectionsInProgress.release()
    }

    func channelActive(context: ChannelHandlerContext) {
        if self.sendsResponse { context.fireChannelActive() } else { context.close(promise: nil) }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // Discard further input: closing with unread data would reset the connection and lose the response.
        guard !self.hasResponded else { return }
        self.hasResponded = true
        // No HTTP/1.1 request starts like the HTTP/2 preface.
        let isHTTP2 = self.unwrapInboundIn(data).readableBytesView.starts(with: "PRI ".utf8)
        let response = isHTTP2 ? Self.settingsAndGoAwayFrames : self.overloadResponse
        let written = context.eventLoop.makePromise(of: Void.self)
        context.writeAndFlush(self.wrapOutboundOut(response), promise: written)
        written.futureResult.whenComplete { _ in self.context?.close(mode: .output, promise: nil) }
    }

    private var overloadResponse: ByteBuffer {
        self.worker.errorResponseWriter.response(
            .overloaded,
            connection: .close,
            hasBody: true,
            date: self.worker.httpDate(),
            retryAfterSeconds: LocalResponseReason.overloaded.retryAfterSeconds
        )
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed? = event as? ChannelEvent {
            context.close(promise: nil)
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    override func deadlineReached(now: UInt64) {
        self.context?.close(promise: nil)
    }
}

/// One event loop's view of the node's client connection limit.
struct ClientConnectionCapacity {
    /// The limit on client connections, common to all event loops.
    var connectionSemaphore = NonBlockingSemaphore()
    /// Counts the 503 responses that all event loops are sending.
    var rejectionsInProgress: NonBlockingSemaphore = NonBlockingSemaphore()
    /// Whether a client was rejected since the last periodic check.
    var hasRejected: Bool = false
    /// The half-closed clients of all event loops.
    var halfClosedClients: HalfClosedClients = HalfClosedClients()

    /// Counts a new connection, which replaces a half-closed client if the node is full.
    func acquire() {
        if !self.connectionSemaphore.hasFreeSlot { _ = self.halfClosedClients.evictOldest() }
        self.connectionSemaphore.forceAcquire()
    }
}

extension Worker {
    var canAcceptClient: Bool {
        self.clients.capacity.connectionSemaphore.hasFreeSlot || !self.clients.capacity.halfClosedClients.isEmpty
    }

    /// Whether another rejected client can get a 503.
    ///
    /// Otherwise its connection is closed immediately.
    var canSendOverloadResponse: Bool {
        self.clients.capacity.rejectionsInProgress.count
            < max(4, self.clients.capacity.connectionSemaphore.capacity / 8)
    }

    func countOverloadRejection(on listener: PerLoopListenerState) {
        self.clients.capacity.hasRejected = true
        listener.metrics.acceptedConnections &+= 1
        listener.metrics.errorsByReason[Int(LocalResponseReason.overloaded.rawValue)] &+= 1
    }
}

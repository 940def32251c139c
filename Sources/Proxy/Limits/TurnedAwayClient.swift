import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// A client that the node has no room for: its first request is answered 503, and its connection ends.
///
/// The answer waits for the request, since clients take what comes before it for an error. Confined to its event loop.
final class TurnedAwayClient: TimedObject, ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// What tells a client of HTTP/2 that none of its requests was looked at, so that it may send them elsewhere: empty
    /// SETTINGS, then GOAWAY with ENHANCE_YOUR_CALM (RFC 9113 sections 6.5 and 6.8).
    private static let goAway = ByteBuffer(bytes: [
        0, 0, 0, 4, 0, 0, 0, 0, 0,
        0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 11,
    ])
    /// Nanoseconds for all of it.
    private static let time: UInt64 = 5_000_000_000

    private let worker: Worker
    private let listener: LoopListener
    /// Whether the client gets an answer; else its connection is closed at once.
    private let answers: Bool
    private var context: ChannelHandlerContext?
    private var isAnswered = false

    init(_ entrance: Entrance, answers: Bool) {
        self.worker = entrance.worker
        self.listener = entrance.listener
        self.answers = answers
    }

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        self.worker.clients.turnedAway += 1
        self.worker.countTurnedAway(by: self.listener)
        self.worker.timers.set(self, now: NIODeadline.now().uptimeNanoseconds, after: Self.time)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        self.worker.timers.remove(self)
        self.worker.clients.turnedAway -= 1
    }

    func channelActive(context: ChannelHandlerContext) {
        if self.answers { context.fireChannelActive() } else { context.close(promise: nil) }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // What follows is read and thrown away: a connection with unread bytes would be reset, and the answer lost.
        guard !self.isAnswered else { return }
        self.isAnswered = true
        // No request of HTTP/1.1 begins as HTTP/2 does.
        let isHTTP2 = self.unwrapInboundIn(data).readableBytesView.starts(with: "PRI ".utf8)
        let answer = isHTTP2 ? Self.goAway : self.refusal
        let written = context.eventLoop.makePromise(of: Void.self)
        context.writeAndFlush(self.wrapOutboundOut(answer), promise: written)
        written.futureResult.whenComplete { _ in self.context?.close(mode: .output, promise: nil) }
    }

    private var refusal: ByteBuffer {
        self.worker.answers.answer(
            .overloaded,
            connection: .close,
            hasBody: true,
            date: self.worker.httpDate(),
            retryAfter: AnswerReason.overloaded.retryAfter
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

/// The client connections that the node takes, as one event loop sees them.
struct ClientRoom {
    /// The limit on client connections, common to all event loops.
    var slots = Slots()
    var turnedAway = 0
    /// Clients that were turned away so far.
    var turnedAwayTotal: UInt64 = 0
}

extension Worker {
    /// Whether one more client may come.
    var hasRoomForClient: Bool { self.clients.slots.hasRoom }

    /// Whether one more may be turned away with an answer; beyond that its connection is closed at once.
    var canAnswerTurnedAway: Bool { self.clients.turnedAway < max(4, self.clients.slots.most / self.loopCount / 8) }

    /// Counts a client for which there is no room.
    func countTurnedAway(by listener: LoopListener) {
        self.clients.turnedAwayTotal &+= 1
        listener.metrics.accepted &+= 1
        listener.metrics.reasons[Int(AnswerReason.overloaded.rawValue)] &+= 1
    }
}

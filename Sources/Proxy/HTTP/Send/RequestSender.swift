import EventLoops
import HTTPWire
import NIOCore
import Routing

/// The phase "send": a request's body on its way to the backend.
enum RequestSender {
    /// How far a body is.
    enum Progress {
        /// What has arrived of it waits for a backend.
        case waits
        case needsMore
        case complete
        /// The request cannot go on, for this reason.
        case failed(AnswerReason)
    }

    /// Forwards the body as far as it has arrived.
    static func forwardBody(of exchange: Exchange, now: UInt64) -> Progress {
        let connection = exchange.connection
        guard let upstream = exchange.upstream, case .attached = exchange.machine.upstream else {
            connection.input.isStalled = true
            return .waits
        }
        guard var bytes = connection.input.bytes.take() else { return .waits }
        let hopNames = exchange.extras?.requestHopNames ?? FieldNames()
        let result = exchange.requestBody.read(&bytes, as: .asReceived, hopNames: hopNames) { piece in
            self.keep(piece, of: exchange)
            if let extras = exchange.extras { Mirroring.append(piece, to: extras, of: exchange.worker) }
            upstream.enqueue(piece)
        }
        exchange.attempt?.needsFlush = true
        if let extras = exchange.extras, extras.waitingBytes > 0 { BodyRouting.forgetBody(extras, of: exchange.worker) }
        if bytes.readableBytes > 0 { connection.input.bytes = bytes }
        let length = exchange.requestBody.payloadBytes
        if length > exchange.bodySizeMax { return .failed(.bodyTooLarge) }
        switch result {
        case .complete: return .complete
        case .needsMore: return SlowClient.keepsSending(exchange, length, now: now) ? .needsMore : .failed(.bodyTimeout)
        case .failed: return .failed(.malformedBody)
        }
    }

    /// Keeps the first piece of a body so that the request can be sent again; a second one makes that impossible.
    private static func keep(_ piece: ByteBuffer, of exchange: Exchange) {
        guard exchange.machine.isReplayable else { return }
        // Backends of HTTP/2 may refuse any request before they look at it; then it may be sent again.
        if exchange.replayBody == nil, exchange.machine.isRepeatable || exchange.pool?.http2 != nil {
            exchange.replayBody = piece
        } else {
            exchange.replayBody = nil
            exchange.machine.bodySentWithoutCopy()
        }
    }
}

extension Exchange {
    /// Writes the request, as far as it is there, to a connection that is now this exchange's.
    func attach(_ upstream: UpstreamHandler, pool: LoopPool, now: UInt64) {
        self.upstream = upstream
        upstream.exchange = self
        self.machine.attached(reused: upstream.isReused)
        upstream.backend.counts.requests &+= 1
        self.noteSent(now: now)
        if upstream.announcement != nil { Announcements.send(upstream) }
        if self.extras?.logsInConnection == true { self.connection.logIn(upstream) }
        if let head = self.requestHead, self.machine.request == .complete, self.replayBody == nil {
            upstream.send(head)
        } else {
            // A head with a body is sent together with what has arrived of the body.
            if let head = self.requestHead { upstream.enqueue(head) }
            if let body = self.replayBody { upstream.enqueue(body) }
            self.attempt?.needsFlush = upstream.needsFlush
        }
        self.arm(pool, now: now)
        // The client's bytes may end the exchange.
        self.connection.backendAttached()
        upstream.resumeReading()
    }
}

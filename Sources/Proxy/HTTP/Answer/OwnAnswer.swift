import EventLoops
import HTTPWire
import NIOCore
import Routing

/// An answer that the node gives itself instead of a backend: an error, or what a route is configured to answer.
struct OwnAnswer {
    /// As metrics and the access log have it.
    let status: Int
    let bytes: ByteBuffer

    /// The error answer for a reason; `retryAfter`: Seconds after which the client may try again, where that is known.
    init(_ reason: AnswerReason, retryAfter: Int?, for exchange: Exchange) {
        let isCall = exchange.connection.stream?.isCall == true
        let connection = Self.connection(after: exchange, closing: reason.endsConnection)
        let bytes = exchange.worker.answers.answer(
            reason,
            connection: connection,
            hasBody: exchange.method != .head,
            date: exchange.worker.httpDate(),
            strictTransport: AnswerWriter.strictTransport(for: exchange),
            isCall: isCall,
            retryAfter: retryAfter,
            text: isCall ? nil : ErrorText(for: exchange, status: reason.status, phrase: reason.phrase, reason: reason)
        )
        self.init(isCall ? 200 : reason.status, bytes, for: exchange, connection: connection)
    }

    /// The answer that replaces a backend's; `lines` are the backend's fields that the client gets.
    init(replacing status: Int, lines: [UInt8], for exchange: Exchange) {
        let connection = Self.connection(after: exchange, closing: false)
        let phrase = StatusPhrase.of(status)
        let bytes = exchange.worker.answers.answer(
            status: status,
            lines: lines,
            text: ErrorText(for: exchange, status: status, phrase: phrase) ?? ErrorText(status, phrase),
            connection: connection,
            hasBody: exchange.method != .head,
            date: exchange.worker.httpDate(),
            strictTransport: AnswerWriter.strictTransport(for: exchange)
        )
        self.init(status, bytes, for: exchange, connection: connection)
    }

    /// The answer that the request's route is configured to give, with an error page where it has no body.
    init(_ configured: RouteAnswer, for exchange: Exchange) {
        var answer = configured
        if answer.isExplained || (answer.isBare && exchange.answerRules?.pages != nil) {
            let (status, phrase) = (answer.status, StatusPhrase.of(answer.status))
            if let text = ErrorText(for: exchange, status: status, phrase: phrase, isOwn: !answer.isExplained) {
                answer.say(text)
            } else if answer.isExplained {
                answer.say(ErrorText(status, phrase))
            }
        }
        let connection = Self.connection(after: exchange, closing: false)
        let bytes = answer.bytes(
            connection: connection,
            hasBody: exchange.method != .head,
            date: exchange.worker.httpDate(),
            strictTransport: AnswerWriter.strictTransport(for: exchange)
        )
        self.init(answer.status, bytes, for: exchange, connection: connection)
    }

    /// The value of an answer's Connection field, if it has one.
    private static func connection(after exchange: Exchange, closing: Bool) -> DownstreamConnection {
        let close = exchange.machine.ownAnswer(closing: closing, draining: exchange.connection.isDraining)
        return close ? .close : exchange.isHTTP10 ? .keepAlive : .none
    }

    /// An answer with the changes of its route and the rules for answers.
    private init(_ status: Int, _ answer: ByteBuffer, for exchange: Exchange, connection: DownstreamConnection) {
        let answer = AlternativeService.adding(port: exchange.alternativePort, to: answer)
        let (changes, rules) = (AnswerWriter.changes(for: exchange), exchange.answerRules)
        guard changes != nil || rules?.changes != nil else {
            self.status = status
            self.bytes = answer
            return
        }
        let parser = exchange.parser
        var output = ByteBuffer()
        let (length, present) = answer.withUnsafeReadableBytes { raw -> (Int, Int) in
            let limits = HeadLimits(headerSize: raw.count + 1, headerFields: 200)
            // Parsed like the answer to a HEAD request, so that its fields stay as they are, whatever body follows.
            guard case .complete(let length) = parser.parseResponse(raw, limits: limits, requestMethod: .head) else {
                return (0, status)
            }
            if let changed = ChangedAnswer.head(of: exchange, rules, raw) {
                changed.withUnsafeBytes { Self.write($0, parser, connection, changes, to: &output) }
                return (length, parser.response.status)
            }
            Self.write(raw, parser, connection, changes, to: &output)
            return (length, status)
        }
        output.writeImmutableBuffer(
            answer.getSlice(at: answer.readerIndex + length, length: answer.readableBytes - length) ?? ByteBuffer()
        )
        self.status = present
        self.bytes = output
    }

    private static func write(
        _ head: UnsafeRawBufferPointer,
        _ parser: HeadParser,
        _ connection: DownstreamConnection,
        _ changes: HeadChanges?,
        to output: inout ByteBuffer
    ) {
        output.writeWithUnsafeMutableBytes(minimumWritableBytes: parser.responseRewriteBound(changes: changes)) {
            parser.writeResponse(head, framing: .noBody, connection: connection, changes: changes, into: $0)
        }
    }
}

extension Exchange {
    /// Answers the request as its route is configured, and ends the exchange.
    func answer(_ configured: RouteAnswer, now: UInt64) {
        guard !Tunnel.isNeeded(by: self) || configured.status >= 300 else {
            return self.answer(.notImplemented, now: now)
        }
        self.skipWholeBody()
        self.connection.listener.metrics.countAnswer(status: configured.status)
        self.write(OwnAnswer(configured, for: self))
        self.finish(nil, now: now)
    }
}

extension RouteAnswer {
    /// An answer whose parts were written into buffers.
    init(status: Int, head: ByteBuffer, body: ByteBuffer) {
        self.init(status: status, head: Array(head.readableBytesView), body: Array(body.readableBytesView))
    }

    /// Room for what is added to the head: date, connection and transport.
    private static let addedLength = 256

    /// The whole answer.
    ///
    /// - Parameters:
    ///   - connection: The value of its Connection field, if it has one.
    ///   - hasBody: False for the answer to a HEAD request, which has the same fields and no body.
    ///   - date: The value of `Date`.
    ///   - strictTransport: The value of `Strict-Transport-Security` where the answer has none of its own; nil for none.
    /// - Returns: Head and body.
    func bytes(
        connection: DownstreamConnection,
        hasBody: Bool,
        date: String,
        strictTransport: [UInt8]? = nil
    ) -> ByteBuffer {
        var bytes = ByteBufferAllocator().buffer(capacity: self.head.count + self.body.count + Self.addedLength)
        bytes.writeBytes(self.head)
        bytes.writeString("Date: \(date)\r\n")
        if let strictTransport, !self.hasStrictTransport {
            bytes.writeString("Strict-Transport-Security: ")
            bytes.writeBytes(strictTransport)
            bytes.writeString("\r\n")
        }
        switch connection {
        case .none: break
        case .close: bytes.writeString("Connection: close\r\n")
        case .keepAlive: bytes.writeString("Connection: keep-alive\r\n")
        }
        bytes.writeString("\r\n")
        if hasBody { bytes.writeBytes(self.body) }
        return bytes
    }
}

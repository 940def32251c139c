import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Buffers request bodies before picking a backend, to shield backends from slow clients or to find a hash key.
///
/// A small body stays in the client connection's input, and is later forwarded like any body that arrived before the
/// backend connection. A large one becomes a ``SpooledBody``.
enum RequestBuffering {
    /// The maximum bytes, with their chunked framing, that are buffered only to find a hash key.
    private static let maxBytesForHashKey: Int = 16 << 20

    private static let continueResponse = ByteBuffer(string: "HTTP/1.1 100 Continue\r\n\r\n")

    /// Waits for the request body, first sending 100 Continue if the client expects it.
    static func awaitBody(of exchange: Exchange, sendContinue: Bool, now: UInt64) {
        exchange.connection.setDeadline(.exchange, now: now, after: exchange.bodyReadTimeout)
        // Skip 100 Continue if the client has already started sending the body.
        guard sendContinue, exchange.connection.input.unprocessedBytes == nil, exchange.extras?.spooledBody == nil
        else { return }
        exchange.writeToClient(localHead: Self.continueResponse)
        exchange.connection.flush()
    }

    /// Restarts the timeout after part of the body has arrived; returns false if the client was rejected as too slow.
    static func awaitMore(of exchange: Exchange, receivedBytes: UInt64, now: UInt64) -> Bool {
        guard SlowClientGuard.meetsMinimumUploadRate(exchange, receivedBytes: receivedBytes, now: now) else {
            exchange.respond(.bodyTimeout, now: now)
            return false
        }
        exchange.connection.setDeadline(.exchange, now: now, after: exchange.bodyReadTimeout)
        return true
    }

    /// Whether the body is read before a backend is picked, for buffering, routing or hashing.
    static func buffersBody(of exchange: Exchange, _ pool: PerLoopPoolState) -> Bool {
        self.needsWholeBody(of: exchange, pool) || exchange.extras?.isBodyInspected == true
            || exchange.extras?.bodyHashKeySources.isEmpty == false
    }

    /// Whether the pool buffers requests, or its backends need a length that the request does not declare.
    private static func needsWholeBody(of exchange: Exchange, _ pool: PerLoopPoolState) -> Bool {
        guard !exchange.requestBodyReader.isComplete else { return false }
        if pool.settings.isFastCGI, exchange.requestBodyReader.remainingContentLength == nil { return true }
        // A streaming gRPC call may wait for a response before it ends.
        return pool.settings.buffersRequests && (pool.settings.isFastCGI || exchange.connection.stream?.isGRPC != true)
    }

    /// Starts buffering the request body, or returns false if it is to be forwarded immediately.
    static func beginIfNeeded(_ exchange: Exchange, for pool: PerLoopPoolState) -> Bool {
        guard exchange.stateMachine.request == .receivingBody else { return false }
        if let extras = exchange.extras, !exchange.mayBuffer(bodyBytes: extras.bufferedBodyBytes) {
            // Routing has buffered more than the pool's share allows.
            extras.suspensionReason = .body(exchange.requestBodyReader)
            _ = SpooledBody.begin(for: exchange)
            return true
        }
        guard exchange.extras?.bodyHashKeySources.isEmpty == false || self.needsWholeBody(of: exchange, pool) else {
            return false
        }
        let extras = exchange.ensureExtras()
        // Scan the body from the start, even if routing has inspected part of it.
        extras.bufferedBodyBytes = 0
        extras.suspensionReason = .body(exchange.requestBodyReader)
        return true
    }

    /// Scans newly received body bytes.
    ///
    /// Returns false if more are needed or the exchange has ended.
    static func tryFinishBufferingBody(_ exchange: Exchange) -> Bool {
        guard let extras = exchange.extras, case .body(var body)? = extras.suspensionReason,
            let pool = exchange.pool,
            var rest = exchange.connection.input.unprocessedBytes
        else { return false }
        if let spooled = extras.spooledBody { return self.continueSpooling(spooled, of: exchange, for: pool) }
        extras.suspensionReason = nil
        let worker = exchange.worker
        let now = worker.now
        rest.moveReaderIndex(forwardBy: extras.bufferedBodyBytes)
        let before = rest.readableBytes
        var isAtStart = body.payloadBytes == 0
        let result = body.read(&rest, as: .plain) { chunk in
            guard isAtStart, let byte = chunk.readableBytesView.first else { return }
            isAtStart = false
            if !JSONBodyHashKeyReader.mayBeginDocument(byte) { extras.bodyHashKeySources = [] }
        }
        let count = before - rest.readableBytes
        extras.bufferedBodyBytes += count
        exchange.updateRequestBufferCharge()
        if result == .failed {
            exchange.respond(.malformedBody, now: now)
            return false
        }
        if body.payloadBytes > exchange.maxBodySize {
            exchange.respond(.bodyTooLarge, now: now)
            return false
        }
        let needsWhole: Bool = self.needsWholeBody(of: exchange, pool)
        let wantsMore: Bool =
            result != .complete
            && (needsWhole
                || body.payloadBytes < BodyHashKeyExtractor.maxBodyBytesToSearch(extras)
                    && extras.bufferedBodyBytes <= self.maxBytesForHashKey)
        if wantsMore, needsWhole || exchange.mayBuffer(bodyBytes: extras.bufferedBodyBytes, isOptional: true) {
            extras.suspensionReason = .body(body)
            if needsWhole, extras.bufferedBodyBytes > Exchange.guaranteedBodyBytes {
                return self.continueSpooling(SpooledBody.begin(for: exchange), of: exchange, for: pool)
            }
            _ = self.awaitMore(of: exchange, receivedBytes: body.payloadBytes, now: now)
            return false
        }
        if wantsMore { worker.unloggedFailures.add(.requestBuffersFull(pool: pool.settings.name)) }
        BodyHashKeyExtractor.setHashKeyFromBody(exchange, extras)
        exchange.dispatch(to: pool, now: now)
        return true
    }

    private static func continueSpooling(_ body: SpooledBody, of exchange: Exchange, for pool: PerLoopPoolState) -> Bool
    {
        guard body.receive(maxLength: exchange.maxBodySize) else { return false }
        exchange.extras?.suspensionReason = nil
        self.dispatch(body, to: pool)
        return true
    }

    /// Dispatches a request whose spooled body is complete, after reading any hash key from it.
    static func dispatch(_ body: SpooledBody, to pool: PerLoopPoolState) {
        guard let exchange = body.exchange, let extras = exchange.extras else { return }
        SpooledBodySender.prepare(body, of: exchange)
        exchange.connection.setDeadline(.exchange, now: exchange.worker.now, after: exchange.bodyReadTimeout)
        body.whenStored {
            body.read(0..<min(body.length, BodyHashKeyExtractor.maxBodyBytesToSearch(extras))) { start, exchange in
                BodyHashKeyExtractor.setHashKey(of: exchange, from: start)
                exchange.dispatch(to: pool, now: exchange.worker.now)
            }
        }
    }

    /// Replaces chunked encoding with `Content-Length` on a fully buffered body.
    ///
    /// Many applications, such as WSGI and CGI ones, cannot read chunked requests. Only FastCGI drops trailers for this.
    static func convertToContentLength(of exchange: Exchange) {
        guard let extras = exchange.extras, extras.bufferedBodyBytes > 0,
            exchange.stateMachine.request == .receivingBody,
            exchange.requestBodyReader.remainingContentLength == nil,
            var rest = exchange.connection.input.unprocessedBytes
        else { return }
        var (body, payload) = (exchange.requestBodyReader, ByteBuffer())
        let whole = rest
        guard body.read(&rest, as: .plain, emit: { payload.writeImmutableBuffer($0) }) == .complete,
            extras.fastCGI != nil || !self.hasTrailers(whole.readableBytesView.dropLast(rest.readableBytes))
        else { return }
        let length = payload.readableBytes
        extras.bufferedBodyBytes = length
        self.setContentLength(length, of: exchange)
        payload.writeBuffer(&rest)
        exchange.connection.input.unprocessedBytes = payload.readableBytes > 0 ? payload : nil
        exchange.requestBodyReader = BodyReader(RequestFraming.length(UInt64(length)))
        if length == 0 { exchange.stateMachine.requestEnded() }
    }

    /// Replaces `Transfer-Encoding` in the head for the backend.
    static func setContentLength(_ length: Int, of exchange: Exchange) {
        guard let head = exchange.requestHead.take() else { return }
        let changed = Self.headWithContentLength(head, length: length)
        exchange.requestHead = changed
        for observer in exchange.extras?.requestBodyObservers ?? [] {
            observer.upstreamHeadChanged(to: changed, FilterContext(exchange))
        }
        exchange.worker.buffers.recycle(head)
    }

    /// Whether a chunked body may have trailers, which require chunked encoding.
    private static func hasTrailers(_ body: ByteBufferView) -> Bool {
        let end = "\r\n0\r\n\r\n".utf8
        return !body.suffix(end.count).elementsEqual(end) && !body.elementsEqual(end.dropFirst(2))
    }

    /// Returns the head with `Transfer-Encoding` replaced by `Content-Length`.
    private static func headWithContentLength(_ head: ByteBuffer, length: Int) -> ByteBuffer {
        head.withUnsafeReadableBytes { raw in
            guard let line = HeaderLines(raw).first(where: { $0.isNamed("transfer-encoding") }) else { return head }
            var changed = ByteBuffer()
            changed.writeBytes(raw[..<line.range.lowerBound])
            changed.writeString("Content-Length: \(length)\r\n")
            changed.writeBytes(raw[line.range.upperBound...])
            return changed
        }
    }
}

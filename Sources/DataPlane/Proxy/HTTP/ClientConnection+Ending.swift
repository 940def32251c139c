import EventLoops
import HTTPWire
import NIOCore
import Routing

extension ClientConnection {
    /// The number of bytes that TCP sends without waiting for the client: an initial congestion window (RFC 6928).
    private static let initialCongestionWindowBytes = 14_600

    /// Whether the connection is to close gracefully, but the client has yet to acknowledge much of the last response.
    private var isDrainingWithUnackedResponse: Bool {
        self.isDraining && (self.connection?.unacknowledgedBytes ?? 0) > Self.initialCongestionWindowBytes
    }

    /// Closes the connection once all queued data is written.
    ///
    /// Pass `linger` if the client may still be sending. Only the write side is then closed at first, because closing a
    /// socket with unread data sends a reset that can destroy the response in transit.
    func closeWhenWritten(linger: Bool, now: UInt64) {
        guard !self.isDisconnected else { return }
        self.closeState = .writing
        // Buffered input is part of the request body, so parse it to find where the body ends.
        if let bytes = self.input.unprocessedBytes.take(), self.lingeringCloseReader != nil { self.discardInput(bytes) }
        self.setDeadline(.closing, now: now, after: self.listener.current.settings.limitsAndTimeouts.idleTimeout)
        if self.stream == nil, linger || self.tls != nil || self.isDrainingWithUnackedResponse, !self.input.isHalfClosed
        {
            // Only half-close, since more input would trigger a reset: a TLS client still sends close_notify, and a
            // client that did not expect the close may pipeline another request.
            self.endOutput()
        } else {
            self.connection?.closeWhenSent()
        }
        self.resumeReading()
    }

    /// Starts the lingering close once the write side is shut down.
    func outputEnded() {
        // Linger only if the connection is closing. After a tunnel's half-close, the client may keep sending.
        guard self.closeState == .writing else { return }
        self.closeState = .lingering
        let now = self.worker.now
        self.setDeadline(
            .closing,
            now: now,
            after: self.lingeringCloseReader?.readTimeout ?? LingeringCloseReader.lingerTimeout
        )
        self.lingeringCloseReader?.beginWaitingForClient(now: now)
    }

    /// Discards input received after the last response.
    func discardInput(_ bytes: ByteBuffer) {
        let input = self.lingeringCloseReader ?? LingeringCloseReader()
        self.lingeringCloseReader = input
        let (now, wasBody) = (self.worker.now, input.expectsBody)
        guard input.discardWithinLimits(bytes, now: now) else {
            self.closeNow()
            return
        }
        // Some clients read the response only after sending the whole request, so restart the timeout.
        if self.closeState == .lingering, wasBody { self.setDeadline(.closing, now: now, after: input.readTimeout) }
    }

    /// Closes the connection immediately, even in the middle of a response.
    func abort(_ reason: LocalResponseReason) {
        if let exchange = self.exchange { exchange.abort(reason, now: self.worker.now) } else { self.flushAndClose() }
    }

    /// Flushes pending writes and closes the connection.
    ///
    /// - Parameters:
    ///   - isResponseTruncated: Whether the response is truncated.
    ///   - sendReset: Whether to send a reset, so that the client cannot mistake a truncated response for a complete
    ///     one.
    func flushAndClose(isResponseTruncated: Bool = false, sendReset: Bool = false) {
        self.flush()
        if sendReset { self.connection?.reset() } else { self.closeNow(sendsCloseNotify: !isResponseTruncated) }
    }

    /// Closes the connection if it has been idle between requests for at least `idleNanoseconds`.
    func closeIfIdle(for idleNanoseconds: UInt64, now: UInt64) {
        guard self.exchange == nil, self.closeState == .notClosing, self.input.unprocessedBytes == nil,
            now &- self.idleSince >= idleNanoseconds,
            self.stream == nil, self.queuedOutputBytes == 0, !self.isDrainingWithUnackedResponse
        else { return }
        self.closeNow()
    }
}

import Backends
import EventLoops
import HTTPWire
import Multiplexing
import NIOCore

/// One stream of an HTTP/2 connection to a backend, which serves one exchange.
final class UpstreamHTTP2Stream: StreamConnectionAdapter, @unchecked Sendable {
    /// How long to wait for END_STREAM after a complete response.
    private static let endStreamTimeout = TimeAmount.seconds(5)

    private let connection: UpstreamHTTP2Connection
    /// The number of streams on the connection when this one opened, including itself.
    private let initialStreamCount: Int
    override var roundTrip: Int? { self.connection.transport?.roundTrip }
    override var isUnfitForReuse: Bool {
        self.connection.isClosed || self.connection.session.hasReceivedGoAway
    }
    private var endStreamTimer: Scheduled<Void>?

    init(connection: UpstreamHTTP2Connection) {
        self.connection = connection
        self.initialStreamCount = connection.streamCount
        super.init(connection.session.makeStream(), of: connection)
        self.stream.delegate = self
    }

    override func streamChanged(_ events: StreamEvents) {
        if events.contains(.extendedConnectUnsupported) { self.fail(.tunnelingUnsupported) }
        if !self.stream.sensitiveHeaderNames.isEmpty {
            (self.delegate as? UpstreamConnection)?.setNeverIndexedHeaders(self.stream.sensitiveHeaderNames)
            (self.delegate as? ConnectionRelay)?.add(.neverIndexed(self.stream.sensitiveHeaderNames))
        }
        // Deliver the response data received before the error, unless it would complete a malformed response.
        if events.contains(.malformed), self.stream.hasExcessBody { self.discardInput() }
        super.streamChanged(events.subtracting(.closed))
        if events.contains(.malformed), let failure = self.stream.violation {
            self.fail(.malformed(InvalidResponseError(failure.rule.message, header: failure.field)))
        }
        if events.contains(.closed) { super.streamChanged(.closed) }
    }

    private func fail(_ failure: HTTP2BackendError) {
        // Keep the first failure, which is the cause.
        self.failure = self.failure ?? failure
        self.cancel()
    }

    /// Whether the backend has finished sending through a tunnel.
    override var hasInputEnded: Bool { self.stream.isTunnel && self.stream.isInboundMessageComplete }

    /// Queues part of the HTTP/1.1 request.
    override func enqueue(_ bytes: ByteBuffer) {
        self.hasUnflushedOutput = true
        var rest: ByteBuffer = bytes
        while true {
            switch rest.withUnsafeReadableBytes({ self.stream.write($0) }) {
            case .consumed(let count): rest.moveReaderIndex(forwardBy: count)
            case .payload(let count):
                guard let payload = rest.readSlice(length: count) else { return }
                self.bufferPayload(payload)
            case .nothing: return
            case .malformed: return self.fail(.reset)
            }
        }
    }

    override func cancel() {
        // The body is complete, but END_STREAM may follow in a separate frame. Wait for it, since backends limit how
        // many RST_STREAM frames they accept.
        guard self.stream.isOutboundMessageSent, self.stream.hasReceivedFullBody, !self.stream.isInboundMessageComplete,
            self.isOpen
        else {
            super.cancel()
            return
        }
        guard self.endStreamTimer == nil else { return }
        self.endStreamTimer = self.connection.worker.eventLoop.assumeIsolated().scheduleTask(in: Self.endStreamTimeout)
        {
            self.stream.resetIfStillOpen()
            self.connection.scheduleFlush()
        }
    }

    override func willNotifyDelegateOfClose() {
        self.endStreamTimer?.cancel()
        self.endStreamTimer = nil
        if !self.stream.isInboundMessageComplete, self.stream.violation == nil {
            if let failure = self.connection.connectionError {
                // Report the HTTP/2 connection's error unless the stream has already failed.
                self.failure = self.failure ?? failure
            } else if !self.connection.isClosed {
                self.failure = self.failure ?? self.resetError
            }
        }
        self.connection.streamEnded()
    }

    /// The error of a stream that the backend ended with RST_STREAM or GOAWAY.
    private var resetError: any Error {
        guard self.stream.closeErrorCode == .refusedStream else { return HTTP2BackendError.reset }
        guard self.connection.session.hasReceivedGoAway else {
            // The backend may still count a stream that has just ended, so the last free slot is at the limit too.
            let limit: Int = self.connection.session.peerMaxConcurrentStreams ?? .max
            return StreamRefusedError(isAtStreamLimit: self.initialStreamCount >= max(2, limit))
        }
        // A backend that refuses even the first stream of a connection would do the same on the next connection.
        guard self.connection.session.peerLastStreamID ?? 0 > 0, (self.stream as? HTTP2Stream)?.id != 1 else {
            return HTTP2BackendError.refused
        }
        return ConnectionRetiredError()
    }
}

/// The backend sent REFUSED_STREAM on a connection that it is not closing.
struct StreamRefusedError: Error {
    /// Whether other streams had used up the backend's advertised limit, in which case it has not failed.
    let isAtStreamLimit: Bool
}

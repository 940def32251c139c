import EventLoops
import HTTPWire
import NIOCore

/// Reads and discards client input after the last response, since closing with unread data resets the connection.
///
/// A reset could destroy the response. A client that is still uploading may finish its body, within the usual timeout
/// and rate limits, before it reads the response.
final class LingeringCloseReader {
    /// Nanoseconds the client has to read the last response and close, like nginx's `lingering_timeout`.
    static let lingerTimeout: UInt64 = 5_000_000_000
    /// The maximum number of bytes discarded beyond the request body.
    private static let maxDiscardedBytes = 64 << 20

    /// The rest of the request's body.
    private var bodyReader: BodyReader
    /// An incomplete framing line of a chunked request body.
    private var partialLine: ByteBuffer?
    private var uploadRateTracker: MinimumTransferRateTracker?
    private let bodyTimeout: UInt64
    private var discardedByteCount = 0

    /// Creates the state for a connection with no unfinished request body.
    init() {
        self.bodyReader = BodyReader(RequestFraming.none)
        self.bodyTimeout = 0
    }

    /// Creates a reader that discards the rest of a request body.
    ///
    /// `readTimeout` is the maximum time between reads in nanoseconds. `minBytesPerSecond` is the minimum upload rate,
    /// or 0 for none.
    init(_ body: BodyReader, readTimeout: UInt64, minBytesPerSecond: UInt64) {
        self.bodyReader = body
        self.bodyTimeout = readTimeout
        self.uploadRateTracker =
            minBytesPerSecond > 0
            ? MinimumTransferRateTracker(minBytesPerSecond: minBytesPerSecond, gracePeriod: readTimeout) : nil
    }

    /// Creates a reader that discards the remaining request body after the response has been sent.
    convenience init(restOf exchange: Exchange) {
        let minBytesPerSecond = exchange.snapshot.settings.limitsAndTimeouts.minTransferRate
        self.init(
            exchange.requestBodyReader,
            readTimeout: exchange.bodyReadTimeout,
            minBytesPerSecond: minBytesPerSecond
        )
    }

    var expectsBody: Bool { !self.bodyReader.isComplete }

    /// The current read timeout in nanoseconds.
    var readTimeout: UInt64 { self.expectsBody ? max(self.bodyTimeout, Self.lingerTimeout) : Self.lingerTimeout }

    func beginWaitingForClient(now: UInt64) { self.uploadRateTracker?.beginWaitingForClient(now: now) }

    /// Discards client input during a lingering close.
    ///
    /// Returns false if there is too much or it arrives too slowly.
    func discardWithinLimits(_ receivedBytes: ByteBuffer, now: UInt64) -> Bool {
        guard self.expectsBody else {
            self.discardedByteCount += receivedBytes.readableBytes
            return self.discardedByteCount <= Self.maxDiscardedBytes
        }
        self.partialLine?.writeImmutableBuffer(receivedBytes)
        var bytes: ByteBuffer = self.partialLine.take() ?? receivedBytes
        switch self.bodyReader.read(&bytes, as: .plain, emit: { _ in }) {
        case .complete: return true
        // After a framing error the end of the body is unknown, so stop parsing the remaining input as body.
        case .failed: self.bodyReader = BodyReader(RequestFraming.none)
        // A slice would keep all the consumed bytes in memory, so copy the unread ones.
        case .needsMore: if bytes.readableBytes > 0 { self.partialLine = ByteBuffer(bytes: bytes.readableBytesView) }
        }
        self.uploadRateTracker?.endWaitingForClient(now: now)
        self.uploadRateTracker?.beginWaitingForClient(now: now)
        return self.uploadRateTracker?.isTooSlow(transferredBytes: self.bodyReader.payloadBytes) != true
    }
}

extension Exchange {
    /// Skips an unneeded body if it has fully arrived, so that the connection can be kept alive.
    func discardBodyIfComplete() {
        let connection = self.connection
        guard self.stateMachine.request == .receivingBody, var bytes = connection.input.unprocessedBytes else { return }
        var reader = self.requestBodyReader
        guard reader.read(&bytes, as: .plain, emit: { _ in }) == .complete, reader.payloadBytes <= self.maxBodySize
        else { return }
        self.requestBodyReader = reader
        connection.input.unprocessedBytes = bytes.readableBytes > 0 ? bytes : nil
        self.stateMachine.requestEnded()
    }
}

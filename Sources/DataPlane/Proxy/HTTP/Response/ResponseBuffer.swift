import Backends
import EventLoops
import NIOCore
import Routing

/// Reads a response body ahead of a slow client, and frees the backend at its last byte (`response_buffering`).
///
/// The backend's bytes are stored as they arrive, and pass through ``ResponseReader`` when the client can take them. The
/// exchange lasts until then, so filters, timeouts, limits and logs work as they do without a buffer. The buffer exists
/// only while the client lags behind.
final class ResponseBuffer {
    /// The reason why no more of a response is read ahead.
    enum Limit: Int, CaseIterable {
        case size, memory

        var name: String { self == .size ? "size" : "memory" }
    }

    static let maxBytes: Int = 16 << 20
    /// Bytes are copied into blocks of this size, since a slice would retain a whole receive buffer.
    private static let blockSize: Int = 64 << 10
    private static let maxBlocksPerIteration: Int = 4
    /// The memory that one read from the backend's socket can fill.
    private static let readBytes: Int = 2 * blockSize

    /// The exchange, until the buffer is discarded.
    private var exchange: Exchange?
    private let pool: PerLoopPoolState
    /// The observer of the response, which may ask for buffering where the pool does not.
    private let observer: (any ResponseObserver)?
    private var blocks: CircularBuffer<ByteBuffer> = []
    /// Finds the end of the body in the incoming bytes.
    private var scanner: BodyReader
    /// An incomplete line of chunked framing at the end of the bytes received.
    private var unscanned: ByteBuffer?
    /// An incomplete line of chunked framing at the end of the bytes forwarded.
    private var unforwarded: ByteBuffer?
    /// The backend's close, which takes effect after the buffered bytes.
    private var pendingClose: (upstream: UpstreamConnection, error: (any Error)?)?
    private var isForwardScheduled: Bool = false
    private var isReadReserved: Bool = false

    private init(for exchange: Exchange, in pool: PerLoopPoolState) {
        let partialLine: ByteBuffer? = exchange.attempt?.unparsedBytes.take()
        self.exchange = exchange
        self.pool = pool
        self.observer = exchange.extras?.responseObserver
        self.scanner = exchange.responseBodyReader
        (self.unscanned, self.unforwarded) = (partialLine, partialLine)
    }

    /// Starts or continues buffering, if it is wanted, after a backend read that the client cannot keep up with.
    static func readAhead(of exchange: Exchange) {
        guard let pool = exchange.pool, exchange.stateMachine.request == .complete,
            exchange.stateMachine.response == .receivingBody,
            pool.settings.buffersResponses
                || exchange.extras?.responseObserver?.readsAhead(hasRoom: true, FilterContext(exchange)) == true
        else { return }
        let extras: ExchangeExtras = exchange.ensureExtras()
        let buffer: ResponseBuffer = extras.responseBuffer ?? ResponseBuffer(for: exchange, in: pool)
        extras.responseBuffer = buffer
        if buffer.scanner.isComplete {
            // The rest of the body is in a filter.
            buffer.releaseBackend(isReusable: buffer.unscanned == nil)
        } else if !extras.hasResponseBufferOverflowed, let limit = buffer.reachedLimit {
            extras.hasResponseBufferOverflowed = true
            pool.current.metrics.responseBufferOverflows.increment(limit.rawValue)
        }
    }

    var allocatedBytes: Int { self.blocks.count * Self.blockSize }

    /// Reserves memory for the next read from the backend, and returns false if there is no room.
    ///
    /// Without a reservation, any number of responses that wait for their backends could count on the same room.
    func reserveRead() -> Bool {
        guard let exchange = self.exchange else { return false }
        let hasRoom: Bool = self.reachedLimit == nil
        let isWanted: Bool = self.observer?.readsAhead(hasRoom: hasRoom, FilterContext(exchange)) == true
        guard hasRoom, isWanted || self.pool.settings.buffersResponses else { return false }
        self.setReadReserved(true)
        return true
    }

    private func setReadReserved(_ isReserved: Bool) {
        guard isReserved != self.isReadReserved else { return }
        self.isReadReserved = isReserved
        self.charge(isReserved ? Self.readBytes : -Self.readBytes)
    }

    private var reachedLimit: Limit? {
        guard !self.isReadReserved else { return nil }
        // Buffering part of a body that cannot fit would use memory without freeing the backend.
        let needed: UInt64 = self.scanner.remainingContentLength ?? 0
        let held: Int = self.allocatedBytes - (self.blocks.last?.writableBytes ?? 0)
        guard held <= Self.maxBytes, needed <= UInt64(Self.maxBytes - held) else { return .size }
        return self.pool.worker.responseBufferUsage.hasOptionalRoom(for: self.pool.shared.responseBuffers)
            ? nil : .memory
    }

    /// Frees the memory and detaches the exchange.
    func discard() {
        self.setReadReserved(false)
        self.charge(-self.allocatedBytes)
        self.blocks.removeAll()
        self.exchange = nil
    }

    private func charge(_ bytes: Int) {
        self.pool.worker.responseBufferUsage.add(bytes, to: self.pool.shared.responseBuffers)
        if !self.pool.settings.buffersResponses { self.observer?.countReadAhead(bytes) }
    }

    // MARK: The backend

    func append(_ bytes: ByteBuffer) {
        self.store(bytes)
        self.setReadReserved(false)
        var rest: ByteBuffer = Self.join(self.unscanned.take(), bytes)
        switch self.scanner.read(&rest, as: .asReceived, emit: { _ in }) {
        case .needsMore: if rest.readableBytes > 0 { self.unscanned = ByteBuffer(bytes: rest.readableBytesView) }
        case .complete: self.releaseBackend(isReusable: rest.readableBytes == 0)
        case .failed: self.backendFailed(.invalidResponse)
        }
    }

    /// Handles a close that ends or truncates the body.
    func backendClosed(_ upstream: UpstreamConnection, error: (any Error)?) {
        self.pendingClose = (upstream, error)
        guard self.scanner.isCloseDelimited, error == nil else { return self.backendFailed(.responseIncomplete) }
        self.releaseBackend(isReusable: false)
    }

    /// Counts a failure against the backend now; the client first gets the bytes that came before it.
    private func backendFailed(_ reason: LocalResponseReason) {
        guard let exchange = self.exchange else { return }
        // The client is not to blame unless the backend had to wait for it.
        exchange.stats.hasClientBlocked = exchange.extras?.hasResponseBufferOverflowed == true
        _ = BackendFailover.backendFailed(exchange, reason)
        self.releaseBackend(isReusable: false)
    }

    private func releaseBackend(isReusable: Bool) {
        self.setReadReserved(false)
        guard let exchange = self.exchange, let attempt = exchange.attempt.take() else { return }
        let keepAlive: Bool = isReusable && exchange.stateMachine.upstreamKeepAlive && !self.scanner.hasAmbiguousFraming
        exchange.stateMachine.upstreamDetached()
        attempt.end(for: exchange.connection, keepAlive: keepAlive, now: exchange.worker.now)
    }

    private func store(_ bytes: ByteBuffer) {
        var rest: ByteBuffer = bytes
        while rest.readableBytes > 0 {
            let room: Int = self.blocks.last?.writableBytes ?? 0
            if room > 0, let part = rest.readSlice(length: min(room, rest.readableBytes)) {
                _ = self.blocks.modify(self.blocks.index(before: self.blocks.endIndex)) {
                    $0.writeImmutableBuffer(part)
                }
            } else {
                self.blocks.append(ByteBufferAllocator().buffer(capacity: Self.blockSize))
                self.charge(Self.blockSize)
            }
        }
    }

    private static func join(_ partialLine: ByteBuffer?, _ bytes: ByteBuffer) -> ByteBuffer {
        guard let partialLine else { return bytes }
        var joined: ByteBuffer = ByteBuffer(bytes: partialLine.readableBytesView)
        joined.writeImmutableBuffer(bytes)
        return joined
    }

    // MARK: The client

    /// Forwards as much as the client takes, which may end the exchange.
    func forward() {
        for _ in 0..<Self.maxBlocksPerIteration {
            guard let exchange = self.exchange, exchange.isClientWritable,
                exchange.connection.connection?.hasOutputFailed == false
            else { return }
            guard let block = self.blocks.popFirst() else { return self.clientCaughtUp(with: exchange) }
            self.charge(-Self.blockSize)
            self.forward(block, to: exchange)
        }
        guard !self.isForwardScheduled else { return }
        self.isForwardScheduled = true
        _ = self.pool.worker.eventLoop.assumeIsolated().scheduleTask(in: .zero) {
            self.isForwardScheduled = false
            self.forward()
        }
    }

    private func forward(_ block: ByteBuffer, to exchange: Exchange) {
        let now: UInt64 = exchange.worker.now
        var bytes: ByteBuffer = Self.join(self.unforwarded.take(), block)
        switch ResponseReader.read(exchange, &bytes, pool: self.pool, now: now) {
        case .complete: exchange.finish(nil, now: now)
        case .invalid(let failure): exchange.perform(BackendFailover.rejectInvalidResponse(exchange, failure), now: now)
        case .inProgress:
            if bytes.readableBytes > 0 { self.unforwarded = bytes }
            exchange.setDeadline(now: now)
            exchange.extras?.bodyFilter?.backendPaused()
            exchange.connection.flush()
            if let upstream = self.exchange?.upstream, self.reserveRead() { upstream.resumeReading() }
        default: preconditionFailure("only a response head has this outcome")
        }
    }

    /// Returns to streaming, or applies the backend's close.
    private func clientCaughtUp(with exchange: Exchange) {
        exchange.extras?.responseBuffer = nil
        self.discard()
        exchange.attempt?.unparsedBytes = self.unforwarded
        exchange.upstream?.resumeReading()
        guard let (upstream, error) = self.pendingClose else { return }
        let now: UInt64 = exchange.worker.now
        exchange.perform(BackendFailover.backendConnectionClosed(exchange, upstream, error: error, now: now), now: now)
    }
}

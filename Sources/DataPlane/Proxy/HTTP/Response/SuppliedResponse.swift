import ApusConfiguration
import Base
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// A body in memory, which must stay alive until its last block has been sent.
protocol BufferedBody: AnyObject {
    var blocks: [ByteBuffer] { get }
    /// Whether the backend sent the body without a length, which filters must treat alike each time.
    var wasChunked: Bool { get }

    /// Counts a transfer that begins (1) or ends (-1), unless it copies the body at once.
    func countSender(_ change: Int)
}

/// A response that a filter provides in a backend's place, and that is rewritten like a backend's.
struct SuppliedResponse {
    /// A valid head with `Content-Length`.
    let head: ByteBuffer
    let body: any BufferedBody
    /// The position in ``body`` at which the content begins.
    let offset: Int
    /// The backend whose address the head may contain.
    let origin: Endpoint?
    /// Whether the head has a cookie from this request's backend, and so belongs to the client's sticky session.
    var keepsSession: Bool = false
    /// Streams the content in place of ``body``.
    var source: (any ResponseBodySource)?
}

extension Exchange {
    /// The largest body that is copied behind its head, which is cheaper than a separate buffer.
    private static let maxCopiedBodyBytes: Int = 8_192

    /// Sends a supplied response and ends the exchange, which for a large body may happen later.
    ///
    /// The exchange must have no attempt.
    func supply(_ response: consuming SuppliedResponse, pool: PerLoopPoolState, now: UInt64) {
        self.stats.isSupplied = true
        self.stats.wasChunked = response.body.wasChunked
        if !response.keepsSession { self.pickContext.stickySession = nil }
        var output: ByteBuffer = self.worker.responseBuffers.take()
        let disposition: ResponseReader.HeadDisposition = response.head.withUnsafeReadableBytes { raw in
            // The head may combine two that each were within the limits.
            let limits = HeadLimits(headerSize: raw.count + 1, headerCount: 2 * ResponseReader.headLimits.headerCount)
            guard case .complete = self.parser.parseResponse(raw, limits: limits, requestMethod: self.method) else {
                return .unusable(.internalError)
            }
            return ResponseReader.processHead(self, raw, from: response.origin, pool: pool, into: &output, now: now)
        }
        self.worker.buffers.recycle(response.head)
        guard case .written = disposition else {
            self.worker.responseBuffers.recycle(output)
            guard case .replaced(let lines) = disposition else { return self.fail(.internalError, now: now) }
            return self.respondWithErrorPage(for: self.parser.response.status, keeping: lines, now: now)
        }
        let length: Int = Int(self.responseBodyReader.remainingContentLength ?? 0)
        var cursor: BodyCursor = BodyCursor(response.body, offset: response.offset, length: length)
        let isCopied: Bool =
            length <= Self.maxCopiedBodyBytes && self.extras?.bodyFilter == nil && response.source == nil
        while isCopied, let block = cursor.next() { output.writeImmutableBuffer(block) }
        self.forwardToClient(output, startsWithHead: true, isLast: isCopied)
        self.worker.responseBuffers.recycle(output)
        guard !isCopied else { return self.finish(nil, now: now) }
        let source: any ResponseBodySource = response.source ?? SuppliedBodySource(cursor)
        self.ensureExtras().bodySource = source
        source.sendMore(to: ResponseBodyStream(self))
    }

    /// Lets the observer supply a response in place of an error, and returns whether it has done so.
    func supplyFallback(for reason: LocalResponseReason, now: UInt64) -> Bool {
        guard let extras = self.extras, let pool = self.pool,
            let response = extras.responseObserver?.onError(reason, FilterContext(self))
        else { return false }
        self.worker.unloggedFailures.add(reason, extras.errorDetail.take(), of: self)
        self.supply(response, pool: pool, now: now)
        return true
    }
}

/// Iterates over a range of a buffered body.
private struct BodyCursor {
    let body: any BufferedBody
    private var index: Int = 0
    private var offset: Int
    private(set) var length: Int

    init(_ body: any BufferedBody, offset: Int, length: Int) {
        (self.body, self.offset, self.length) = (body, offset, length)
    }

    mutating func next() -> ByteBuffer? {
        while self.length > 0 {
            var block: ByteBuffer = self.body.blocks[self.index]
            let skipped: Int = min(self.offset, block.readableBytes)
            let count: Int = min(self.length, block.readableBytes - skipped)
            (self.index, self.offset, self.length) = (self.index + 1, self.offset - skipped, self.length - count)
            guard count > 0 else { continue }
            block.moveReaderIndex(forwardBy: skipped)
            block.moveWriterIndex(to: block.readerIndex + count)
            return block
        }
        return nil
    }
}

private final class SuppliedBodySource: ResponseBodySource {
    /// The number of blocks sent before yielding to other connections.
    private static let maxBlocksPerIteration: Int = 4

    private var cursor: BodyCursor

    init(_ cursor: BodyCursor) {
        self.cursor = cursor
        cursor.body.countSender(1)
    }

    deinit { self.cursor.body.countSender(-1) }

    var remainingLength: Int { self.cursor.length }
    var isWaitingForData: Bool { false }

    func sendMore(to stream: ResponseBodyStream) {
        stream.restartIdleTimeout()
        // TLS copies all that is queued, which a slow client would then hold.
        let blocksPerFlush: Int = stream.isEncrypted ? 1 : Self.maxBlocksPerIteration
        for count in 1...Self.maxBlocksPerIteration {
            if stream.acceptsInput, let block = self.cursor.next() {
                stream.add(block, isLast: self.cursor.length == 0)
            }
            if self.cursor.length == 0, stream.filter?.hasPendingWork != true { return stream.finish() }
            guard count.isMultiple(of: blocksPerFlush) else { continue }
            stream.flush()
            guard stream.isStillSupplied(by: self), stream.acceptsInput else { return }
        }
        _ = stream.worker.eventLoop.assumeIsolated().scheduleTask(in: .zero) {
            if stream.isStillSupplied(by: self) { self.sendMore(to: stream) }
        }
    }
}

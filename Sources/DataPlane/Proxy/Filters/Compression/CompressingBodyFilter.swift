import Encoders
import EventLoops
import HTTPWire
import NIOCore

/// The state of a response body that is being compressed.
///
/// Output is flushed to the client whenever the backend pauses. Reads from the backend stop while input is queued for a
/// later event loop iteration. Confined to its event loop.
final class CompressingBodyFilter: ResponseBodyFilter {
    /// The maximum number of bytes written from the compression cache to the client per event loop iteration.
    static let maxCachedChunkSize = 65_536
    /// How long a response body may be held back while waiting for the rest of it, to compare it with the compression cache.
    ///
    /// This applies only to bodies of known length.
    static let maxCacheComparisonTime = TimeAmount.milliseconds(5)

    /// The compression encoder, or nil until the first bytes are compressed.
    private var encoder: (any BodyEncoder)?
    /// Whether this response has reserved part of the event loop's memory allowance for compression encoders.
    ///
    /// Without a reservation, the body must be compressed in a single call.
    private var hasEncoderReservation = true
    private let encoderKind: CompressionScheduler.EncoderKind
    private let scheduler: CompressionScheduler
    private let poolName: String?
    /// The stream to the client, or nil once the response has ended.
    private var stream: ResponseBodyStream?
    private var pendingInput: [ByteBuffer] = []
    /// Tracks this body in the compression cache.
    ///
    /// Nil if the response is not expected to repeat.
    private var cacheMatcher: CompressionCacheBodyMatcher?
    /// The timer that stops comparing the body with the compression cache after ``maxCacheComparisonTime``.
    private var cacheComparisonTimer: Scheduled<Void>?
    /// The backend's trailer lines, which follow the compressed body.
    private var trailers = ByteBuffer()
    /// The unsent part of a cache hit, or nil if the encoder produces the output.
    private var remainingCachedOutput: ByteBuffer?
    /// Whether the encoder may have buffered input.
    private var needsFlush = false
    /// Whether the backend has closed the connection, which ends a close-delimited body.
    private var isInputEnded = false
    private(set) var isFullyWritten = false
    var isQueuedInScheduler = false

    /// Returns nil if the event loop's encoder memory is exhausted.
    ///
    /// `key` is the ``CompressionCache`` key, or nil to bypass the cache.
    init?(
        of stream: ResponseBodyStream,
        _ kind: CompressionScheduler.EncoderKind,
        key: Int?,
        poolName: String?,
        in scheduler: CompressionScheduler
    ) {
        guard scheduler.reserveEncoderMemory(kind, pool: poolName) else { return nil }
        self.poolName = poolName
        self.encoderKind = kind
        self.scheduler = scheduler
        self.stream = stream
        self.cacheMatcher = key.flatMap { CompressionCacheBodyMatcher(cacheKey: $0, in: scheduler.cache) }
    }

    /// Releases all resources when the exchange ends.
    func exchangeEnded() {
        guard self.stream != nil else { return }
        self.stream = nil
        self.pendingInput = []
        self.cacheComparisonTimer.take()?.cancel()
        self.cacheMatcher?.endCacheFill(isBodyComplete: self.isFullyWritten)
        self.releaseEncoder()
    }

    private func releaseEncoder() {
        if self.hasEncoderReservation { self.scheduler.releaseEncoderMemory(self.encoderKind, pool: self.poolName) }
        self.hasEncoderReservation = false
        if let encoder = self.encoder.take() { self.scheduler.recycle(encoder, self.encoderKind) }
    }

    /// Whether compression work remains, which pauses backend reads and keeps the exchange open.
    var hasPendingWork: Bool { !self.pendingInput.isEmpty || (self.isInputComplete && !self.isFullyWritten) }

    var heldBytes: Int { self.pendingInput.reduce(self.encoder?.memoryFootprintBytes ?? 0) { $0 + $1.readableBytes } }

    private var isInputComplete: Bool { self.isInputEnded || self.stream?.isInputComplete == true }

    // MARK: Input

    /// Queues a body chunk for compression.
    func add(_ chunk: ByteBuffer) {
        if self.cacheMatcher?.compareOrCache(chunk, pendingInput: &self.pendingInput) == nil {
            self.pendingInput.append(chunk)
        }
    }

    /// Queues a trailer line, unless compression would invalidate it, as it would a digest of the body.
    func addTrailer(_ line: ByteBuffer) {
        guard !line.withUnsafeReadableBytes(CompressionRules.isBodyDigestTrailer(_:)) else { return }
        self.trailers.writeImmutableBuffer(line)
    }

    /// Compresses as much queued input as this event loop iteration's budget allows.
    func process(into output: inout ByteBuffer) {
        guard !self.isFullyWritten else { return }
        if self.isInputComplete, self.remainingCachedOutput == nil {
            self.remainingCachedOutput = self.cacheMatcher?.cachedOutputIfBodyMatches(pendingInput: &self.pendingInput)
        }
        guard self.remainingCachedOutput == nil else { return self.writeCachedOutput(to: &output) }
        guard self.pendingInput.isEmpty || self.scheduler.bytesAllowedThisIteration(for: self.encoderKind) > 0 else {
            return self.deferToNextEventLoopIteration()
        }
        var isEnded = false
        while var chunk = self.pendingInput.first {
            let availableBytes =
                self.hasEncoderReservation ? self.scheduler.bytesAllowedThisIteration(for: self.encoderKind) : .max
            guard availableBytes > 0, let part = chunk.readSlice(length: min(availableBytes, chunk.readableBytes))
            else {
                self.scheduler.enqueue(self)
                return
            }
            if chunk.readableBytes > 0 { self.pendingInput[0] = chunk } else { self.pendingInput.removeFirst() }
            // Finish the compressed stream in the same call as the last input, which saves the encoder a copy into its
            // window.
            isEnded = self.pendingInput.isEmpty && self.isInputComplete
            self.write(part, isEnded ? .end : .more, to: &output)
            self.scheduler.chargeIterationBudget(part.readableBytes, using: self.encoderKind)
        }
        guard self.isInputComplete else { return }
        if !isEnded { self.write(ByteBuffer(), .end, to: &output) }
        self.writeEnd(to: &output)
    }

    /// Queues the body for compression in a later event loop iteration.
    ///
    /// A small, complete body needs an encoder for only one call, so it releases its reserved encoder memory. Otherwise
    /// a few hundred waiting clients would exhaust that memory and disable compression for other responses.
    private func deferToNextEventLoopIteration() {
        if self.hasEncoderReservation, self.encoder == nil, self.isInputComplete,
            self.pendingInput.reduce(0, { $0 + $1.readableBytes }) <= self.encoderKind.bytesPerIteration
        {
            self.releaseEncoder()
        }
        self.scheduler.enqueue(self)
    }

    /// Writes the next chunk of a cache hit, so that a slow client does not get all of it queued at once.
    private func writeCachedOutput(to output: inout ByteBuffer) {
        let rest = self.remainingCachedOutput?.readableBytes ?? 0
        guard let part = self.remainingCachedOutput?.readSlice(length: min(rest, Self.maxCachedChunkSize)) else {
            return
        }
        self.stream?.appendChunk(part, to: &output)
        if part.readableBytes < rest { self.scheduler.enqueue(self) } else { self.writeEnd(to: &output) }
    }

    private func writeEnd(to output: inout ByteBuffer) {
        self.stream?.appendLastChunk(trailers: self.trailers, to: &output)
        self.isFullyWritten = true
        // Release the encoder now so that the next response in this event loop iteration can reuse it.
        self.releaseEncoder()
    }

    /// Flushes the encoder to the client when the backend has no more data for now.
    func backendPaused() {
        if self.cacheMatcher?.isWithholdingInput == true { self.limitCacheComparisonTime() }
        var output = ByteBuffer()
        self.flush(into: &output)
        self.stream?.write(output)
    }

    /// Limits how long output is withheld while the body is compared with a cached one.
    ///
    /// A body of unknown length may be a stream, so it bypasses the cache.
    private func limitCacheComparisonTime() {
        guard let stream = self.stream, self.cacheComparisonTimer == nil else { return }
        guard stream.hasKnownLength else { return self.bypassCache() }
        self.cacheComparisonTimer = stream.worker.eventLoop.assumeIsolated().scheduleTask(
            in: Self.maxCacheComparisonTime
        ) {
            self.bypassCache()
        }
    }

    private func bypassCache() {
        guard !self.isInputComplete, self.cacheMatcher?.isWithholdingInput == true else { return }
        self.cacheMatcher?.stopComparing(pendingInput: &self.pendingInput)
        self.scheduler.enqueue(self)
    }

    private func flush(into output: inout ByteBuffer) {
        guard self.needsFlush, self.pendingInput.isEmpty, !self.isFullyWritten else { return }
        self.write(ByteBuffer(), .flush, to: &output)
    }

    /// Records that the uncompressed response body has ended.
    func inputEnded() { self.isInputEnded = true }

    /// Handles the backend closing its connection at or after the end of the response.
    func backendClosed() {
        self.isInputEnded = true
        self.scheduler.enqueue(self)
    }

    /// Compresses some bytes and writes the result as a chunk.
    private func write(_ uncompressed: ByteBuffer, _ flushMode: CompressionFlushMode, to output: inout ByteBuffer) {
        let encoder = self.encoder ?? self.scheduler.takeEncoder(self.encoderKind)
        self.encoder = encoder
        self.scheduler.scratchBuffer.clear()
        uncompressed.withUnsafeReadableBytes { input in
            var rest = input
            var isDone = false
            while !isDone {
                self.scheduler.scratchBuffer.writeWithUnsafeMutableBytes(minimumWritableBytes: 4_096) { destination in
                    let step = encoder.encode(rest, flushMode, into: destination)
                    rest = UnsafeRawBufferPointer(rebasing: rest[step.bytesRead...])
                    isDone = step.isDone
                    return step.bytesWritten
                }
            }
        }
        self.needsFlush = flushMode == .more
        self.cacheMatcher?.appendToCacheFill(compressedChunk: self.scheduler.scratchBuffer)
        self.stream?.appendChunk(self.scheduler.scratchBuffer, to: &output)
    }

    // MARK: Later iterations

    /// Resumes compression when the client becomes writable.
    func clientBecameWritable() { if self.hasPendingWork { self.scheduler.enqueue(self) } }

    /// Compresses more of the body and queues it for the client.
    ///
    /// Returns whether the caller must call ``finishOrRequestMoreInput()``.
    func compressMoreIfWritable() -> Bool {
        // ``clientBecameWritable()`` requeues the body once the client is writable.
        guard let stream = self.stream, stream.isWritable else { return false }
        var output = stream.worker.responseBuffers.take()
        self.process(into: &output)
        self.flush(into: &output)
        stream.worker.responseBuffers.recycle(output)
        stream.write(output)
        return true
    }

    /// Flushes the output of ``compressMoreIfWritable()``, which may finish the exchange.
    func finishOrRequestMoreInput() {
        guard let stream = self.stream else { return }
        if self.isFullyWritten { stream.finish() } else { stream.requestMoreInput() }
    }
}

/// The queue of spans awaiting export, with counters for their outcomes.
///
/// Times are seconds of any monotonic clock.
package struct SpanQueue: Sendable {
    /// The result of an export request.
    package enum Outcome: Sendable, Equatable {
        /// The collector accepted the request, except for this many spans.
        case accepted(rejected: Int)
        /// The collector rejected the request permanently.
        case rejected
        /// The span export failed but can be retried, after the collector's `Retry-After` delay in seconds if given.
        case retryable(seconds: Int?)
    }

    /// The numbers of exported, rejected and dropped spans.
    package struct Counts: Sendable, Equatable {
        /// The number of spans that the collector has accepted.
        package var exported: UInt64 = 0
        /// The number of spans that the collector has rejected.
        package var rejected: UInt64 = 0
        /// Spans dropped because the queue was full or shutdown ran out of time.
        package var dropped: UInt64 = 0
    }

    /// The maximum bytes of spans per request, unless one batch is larger.
    ///
    /// Many servers accept only a megabyte.
    private static let maxExportRequestBytes = 512 << 10
    /// The initial and maximum retry delay in seconds.
    ///
    /// It doubles with each failure.
    private static let backoffSeconds: (first: Double, longest: Double) = (1, 60)
    /// The longest `Retry-After` that is honored, in seconds.
    private static let maxRetryAfterSeconds = 600.0

    /// The running totals of exported, rejected and dropped spans.
    package private(set) var spanCounts = Counts()
    /// The maximum number of queued bytes.
    package var maxQueuedBytes: Int { didSet { self.dropOldestBatchesOverLimit() } }
    /// The span batches awaiting export, oldest first.
    private var batches: [SpanBatch] = []
    package private(set) var queuedBytes: Int = 0
    /// The number of consecutive failed exports.
    private var consecutiveFailures = 0
    private var nextAttemptAt = 0.0

    package init(maxQueuedBytes: Int) { self.maxQueuedBytes = maxQueuedBytes }

    package var isEmpty: Bool { self.batches.isEmpty }

    /// Adds spans.
    ///
    /// When there is no room, the oldest are dropped, since people mostly look for recent traces.
    package mutating func add(_ batch: SpanBatch) {
        self.batches.append(batch)
        self.queuedBytes += batch.encodedSpans.count
        self.dropOldestBatchesOverLimit()
    }

    private mutating func dropOldestBatchesOverLimit() {
        guard self.queuedBytes > self.maxQueuedBytes else { return }
        var count = 0
        while self.queuedBytes > self.maxQueuedBytes, count < self.batches.count {
            self.queuedBytes -= self.batches[count].encodedSpans.count
            self.spanCounts.dropped += UInt64(self.batches[count].spanCount)
            count += 1
        }
        self.batches.removeFirst(count)
    }

    /// Removes the batches for the next export request.
    ///
    /// Returns none during backoff.
    package mutating func takeBatchesForExport(now: Double) -> [SpanBatch] {
        guard now >= self.nextAttemptAt else { return [] }
        var size = 0
        let count = self.batches.prefix { batch in
            size += batch.encodedSpans.count
            return size <= Self.maxExportRequestBytes
        }.count
        let accepted = Array(self.batches.prefix(max(1, count)))
        self.batches.removeFirst(accepted.count)
        self.queuedBytes -= accepted.reduce(0) { $0 + $1.encodedSpans.count }
        return accepted
    }

    /// Records the result of an export request.
    package mutating func recordExportResult(_ sentBatches: [SpanBatch], _ outcome: Outcome, now: Double) {
        let count = sentBatches.reduce(0) { $0 + $1.spanCount }
        switch outcome {
        case .accepted(let rejected):
            let rejected = min(max(0, rejected), count)
            self.spanCounts.exported += UInt64(count - rejected)
            self.spanCounts.rejected += UInt64(rejected)
            self.consecutiveFailures = 0
        case .rejected:
            self.spanCounts.rejected += UInt64(count)
            self.consecutiveFailures = 0
        case .retryable(let seconds):
            let delay = min(
                Self.backoffSeconds.longest,
                Self.backoffSeconds.first * Double(1 << min(self.consecutiveFailures, 10))
            )
            self.consecutiveFailures += 1
            self.nextAttemptAt = now + (seconds.map { min(Self.maxRetryAfterSeconds, max(0, Double($0))) } ?? delay)
            self.batches.insert(contentsOf: sentBatches, at: 0)
            self.queuedBytes += sentBatches.reduce(0) { $0 + $1.encodedSpans.count }
            self.dropOldestBatchesOverLimit()
        }
    }

    /// Cancels the delay before the next span export retry, for use when the collector's configuration may have changed.
    package mutating func resetBackoff() { (self.consecutiveFailures, self.nextAttemptAt) = (0, 0) }

    package mutating func dropAll() {
        self.spanCounts.dropped += self.batches.reduce(0) { $0 + UInt64($1.spanCount) }
        self.batches = []
        self.queuedBytes = 0
    }
}

extension SpanQueue.Outcome {
    /// Classifies an OTLP/HTTP response.
    ///
    /// - Parameters:
    ///   - status: The response status.
    ///   - retryAfter: The value of `Retry-After`.
    ///   - body: The `ExportTraceServiceResponse` of a successful request.
    package init(status: Int, retryAfter: String?, body: [UInt8]) {
        switch status {
        case 200..<300: self = .accepted(rejected: OTLPPartialSuccess(body).rejectedSpanCount)
        case 429, 502, 503, 504: self = .retryable(seconds: retryAfter.flatMap { Int($0) })
        default: self = .rejected
        }
    }
}

/// The `partial_success` field of an OTLP export response.
package struct OTLPPartialSuccess: Equatable {
    /// The number of rejected spans.
    package private(set) var rejectedSpanCount = 0
    /// The collector's error message.
    package private(set) var errorMessage = ""

    /// Parses an `ExportTraceServiceResponse`.
    ///
    /// Anything else counts as full success.
    package init(_ body: [UInt8]) {
        var response = ProtobufReader(body[...])
        while let (field, value) = response.next() {
            guard field == 1, case .bytes(let message) = value else { continue }
            var part = ProtobufReader(message)
            while let (field, value) = part.next() {
                switch (field, value) {
                case (1, .number(let count)): self.rejectedSpanCount = Int(clamping: Int64(bitPattern: count))
                case (2, .bytes(let text)): self.errorMessage = String(decoding: text.prefix(500), as: UTF8.self)
                default: break
                }
            }
        }
    }
}

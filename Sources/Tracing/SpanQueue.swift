/// Spans that wait for their export, and counts of earlier ones.
///
/// Times are seconds of any clock that never goes back.
package struct SpanQueue: Sendable {
    /// The result of sending a message.
    package enum Outcome: Sendable, Equatable {
        /// The collector has accepted it, except for this many spans.
        case taken(refused: Int)
        /// The collector has refused it for good.
        case refused
        /// It can be sent again, after this many seconds if the collector named a time.
        case postponed(seconds: Int?)
    }

    /// The numbers of spans by result.
    package struct Counts: Sendable, Equatable {
        /// Spans that a collector has accepted.
        package var exported: UInt64 = 0
        /// Spans that a collector has refused.
        package var refused: UInt64 = 0
        /// Spans for which there was no room in the queue, or no time at the end.
        package var dropped: UInt64 = 0
    }

    /// Bytes of spans in one message, as long as each batch is smaller: many servers take no more than a megabyte.
    private static let messageSize = 512 << 10
    /// Seconds until the second try, doubled with each further one up to the longest.
    private static let pauses: (first: Double, longest: Double) = (1, 60)
    /// Seconds that a collector may ask for.
    private static let pauseMax = 600.0

    /// The numbers of spans so far.
    package private(set) var counts = Counts()
    /// Bytes that may wait.
    package var limit: Int { didSet { self.makeRoom() } }
    /// Oldest first.
    private var batches: [SpanBatch] = []
    private var waiting = 0
    /// Attempts in a row that have failed.
    private var failures = 0
    private var nextTry = 0.0

    package init(limit: Int) { self.limit = limit }

    package var isEmpty: Bool { self.batches.isEmpty }

    /// Adds spans.
    ///
    /// When there is no room, the oldest are dropped, since people mostly look for recent traces.
    package mutating func add(_ batch: SpanBatch) {
        self.batches.append(batch)
        self.waiting += batch.bytes.count
        self.makeRoom()
    }

    private mutating func makeRoom() {
        guard self.waiting > self.limit else { return }
        var count = 0
        while self.waiting > self.limit, count < self.batches.count {
            self.waiting -= self.batches[count].bytes.count
            self.counts.dropped += UInt64(self.batches[count].count)
            count += 1
        }
        self.batches.removeFirst(count)
    }

    /// Takes the spans of the next message; none when it is too early to send one.
    package mutating func take(now: Double) -> [SpanBatch] {
        guard now >= self.nextTry else { return [] }
        var size = 0
        let count = self.batches.prefix { batch in
            size += batch.bytes.count
            return size <= Self.messageSize
        }.count
        let taken = Array(self.batches.prefix(max(1, count)))
        self.batches.removeFirst(taken.count)
        self.waiting -= taken.reduce(0) { $0 + $1.bytes.count }
        return taken
    }

    /// Processes the result of sending a message.
    package mutating func settle(_ message: [SpanBatch], _ outcome: Outcome, now: Double) {
        let count = message.reduce(0) { $0 + $1.count }
        switch outcome {
        case .taken(let refused):
            let refused = min(max(0, refused), count)
            self.counts.exported += UInt64(count - refused)
            self.counts.refused += UInt64(refused)
            self.failures = 0
        case .refused:
            self.counts.refused += UInt64(count)
            self.failures = 0
        case .postponed(let seconds):
            let pause = min(Self.pauses.longest, Self.pauses.first * Double(1 << min(self.failures, 10)))
            self.failures += 1
            self.nextTry = now + (seconds.map { min(Self.pauseMax, max(0, Double($0))) } ?? pause)
            self.batches.insert(contentsOf: message, at: 0)
            self.waiting += message.reduce(0) { $0 + $1.bytes.count }
            self.makeRoom()
        }
    }

    /// Lets the next message be sent at once, since there may be another collector.
    package mutating func hurry() { (self.failures, self.nextTry) = (0, 0) }

    package mutating func drop() {
        self.counts.dropped += self.batches.reduce(0) { $0 + UInt64($1.count) }
        self.batches = []
        self.waiting = 0
    }
}

extension SpanQueue.Outcome {
    /// Reads a collector's answer, by the rules of OTLP over HTTP.
    ///
    /// - Parameters:
    ///   - status: The answer's.
    ///   - retryAfter: The value of `Retry-After`.
    ///   - body: The message ExportTraceServiceResponse of a success.
    package init(status: Int, retryAfter: String?, body: [UInt8]) {
        switch status {
        case 200..<300: self = .taken(refused: PartialSuccess(body).refused)
        case 429, 502, 503, 504: self = .postponed(seconds: retryAfter.flatMap { Int($0) })
        default: self = .refused
        }
    }
}

/// A collector's report on a message that it has accepted in part.
package struct PartialSuccess: Equatable {
    /// Spans that it did not want.
    package private(set) var refused = 0
    /// Why, in its own words.
    package private(set) var reason = ""

    /// Reads the message ExportTraceServiceResponse; anything else counts as no report.
    package init(_ body: [UInt8]) {
        var answer = WireReader(body[...])
        while let (field, value) = answer.next() {
            guard field == 1, case .bytes(let message) = value else { continue }
            var part = WireReader(message)
            while let (field, value) = part.next() {
                switch (field, value) {
                case (1, .number(let count)): self.refused = Int(clamping: Int64(bitPattern: count))
                case (2, .bytes(let text)): self.reason = String(decoding: text.prefix(500), as: UTF8.self)
                default: break
                }
            }
        }
    }
}

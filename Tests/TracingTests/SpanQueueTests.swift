import Testing

@testable import Tracing

@Suite("Span export queue") struct SpanQueueTests {
    /// Returns a batch of `count` spans.
    private func batch(_ count: Int) -> SpanBatch {
        var batch = SpanBatch()
        for _ in 0..<count {
            var record = SpanRecord(TraceContext(traceID: .init(high: 0, low: 1), spanID: 1, flags: 1), parent: nil)
            record.end(httpMethod: "GET", times: (1, 2), hasFailed: false, into: &batch)
        }
        return batch
    }

    @Test func accepted_spans_leave_the_queue() {
        var queue = SpanQueue(maxQueuedBytes: 1 << 20)
        queue.add(self.batch(2))
        queue.add(self.batch(3))
        let message = queue.takeBatchesForExport(now: 0)
        #expect(message.map(\.spanCount) == [2, 3] && queue.isEmpty)
        queue.recordExportResult(message, .accepted(rejected: 1), now: 0)
        #expect(queue.spanCounts == .init(exported: 4, rejected: 1) && queue.takeBatchesForExport(now: 1) == [])
    }

    @Test func a_message_is_bounded() {
        var queue = SpanQueue(maxQueuedBytes: 1 << 24)
        for _ in 0..<100 { queue.add(self.batch(200)) }
        var messages = 0
        while !queue.isEmpty {
            let message = queue.takeBatchesForExport(now: 0)
            #expect(message.reduce(0) { $0 + $1.encodedSpans.count } <= 512 << 10)
            queue.recordExportResult(message, .accepted(rejected: 0), now: 0)
            messages += 1
        }
        #expect(messages > 1 && queue.spanCounts.exported == 20_000)
    }

    @Test func the_oldest_spans_are_dropped_on_overflow() {
        let size = self.batch(1).encodedSpans.count
        var queue = SpanQueue(maxQueuedBytes: 3 * size)
        for _ in 0..<5 { queue.add(self.batch(1)) }
        #expect(queue.spanCounts.dropped == 2)
        let message = queue.takeBatchesForExport(now: 0)
        for _ in 0..<2 { queue.add(self.batch(1)) }
        // Requeued spans are older than those added in the meantime.
        queue.recordExportResult(message, .retryable(seconds: nil), now: 0)
        #expect(queue.spanCounts.dropped == 4 && queue.takeBatchesForExport(now: 100).count == 3)
        queue.maxQueuedBytes = 0
        queue.add(self.batch(1))
        #expect(queue.isEmpty && queue.spanCounts.dropped == 5)
    }

    @Test func backoff_grows_unless_retry_after_is_given() {
        var queue = SpanQueue(maxQueuedBytes: 1 << 20)
        queue.add(self.batch(1))
        var (now, pauses) = (0.0, [Double]())
        for outcome in [nil, nil, nil, 30, nil, 0, 100_000] as [Int?] {
            let message = queue.takeBatchesForExport(now: now)
            #expect(message.count == 1)
            queue.recordExportResult(message, .retryable(seconds: outcome), now: now)
            let began = now
            while queue.takeBatchesForExport(now: now).isEmpty { now += 0.5 }
            pauses.append(now - began)
            queue.add(self.batch(1))
        }
        #expect(pauses == [1, 2, 4, 30, 16, 0, 600])
    }

    @Test func responses_are_classified_per_otlp() {
        // ExportTraceServiceResponse { partial_success { rejected_spans: 2, error_message: "old" } }
        let part: [UInt8] = [0x0A, 7, 0x08, 2, 0x12, 3, 0x6F, 0x6C, 0x64]
        #expect(SpanQueue.Outcome(status: 200, retryAfter: nil, body: part) == .accepted(rejected: 2))
        #expect(OTLPPartialSuccess(part).errorMessage == "old")
        #expect(SpanQueue.Outcome(status: 200, retryAfter: nil, body: Array("{}".utf8)) == .accepted(rejected: 0))
        #expect(SpanQueue.Outcome(status: 429, retryAfter: "7", body: []) == .retryable(seconds: 7))
        #expect(SpanQueue.Outcome(status: 503, retryAfter: "soon", body: []) == .retryable(seconds: nil))
        for status in [301, 400, 401, 404, 413, 500] {
            #expect(SpanQueue.Outcome(status: status, retryAfter: "7", body: []) == .rejected)
        }
    }
}

import Tracing

/// Batches one event loop's finished spans for the exporter.
struct PerLoopSpanBuffer {
    /// The number of buffered bytes that triggers a flush.
    private static let flushThresholdBytes = 65_536

    private var batch = SpanBatch()
    /// The exporter that receives span batches, or nil in tests.
    var exporter: SpanExporter?

    /// Calls `writeSpan` to write a finished span into the batch.
    mutating func add(_ writeSpan: (inout SpanBatch) -> Void) {
        writeSpan(&self.batch)
        if self.batch.encodedSpans.count >= Self.flushThresholdBytes { self.flush() }
    }

    /// Passes the buffered spans to the exporter.
    mutating func flush() {
        guard self.batch.spanCount > 0, let exporter = self.exporter else { return }
        exporter.enqueue(self.batch)
        self.batch = SpanBatch()
    }

    /// Removes and returns the buffered spans, for tests.
    mutating func takeAll() -> SpanBatch {
        defer { self.batch = SpanBatch() }
        return self.batch
    }
}

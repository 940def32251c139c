import Tracing

/// Batches one event loop's finished spans for the exporter.
struct LoopSpanBuffer {
    /// The number of buffered bytes that triggers a flush.
    private static let batchSize = 65_536

    private var batch = SpanBatch()
    /// The exporter that receives span batches, or nil in tests.
    var exporter: SpanExporter?

    /// Calls `end` to write a finished span into the batch.
    mutating func add(_ end: (inout SpanBatch) -> Void) {
        end(&self.batch)
        if self.batch.bytes.count >= Self.batchSize { self.flush() }
    }

    /// Passes the batch to the exporter.
    mutating func flush() {
        guard self.batch.count > 0, let exporter = self.exporter else { return }
        exporter.enqueue(self.batch)
        self.batch = SpanBatch()
    }

    /// Takes the gathered spans, for tests.
    mutating func takeAll() -> SpanBatch {
        defer { self.batch = SpanBatch() }
        return self.batch
    }
}

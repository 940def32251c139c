import Logs
import NIOCore

/// The lines that one event loop has collected for one output of the access log.
final class AccessLogBatch {
    /// The number of buffered bytes that triggers a flush.
    private static let flushThresholdBytes = 32_768

    /// Whether each line is flushed at once.
    private var isUnbuffered: Bool = false
    private let output: AccessLog.Output
    private var isNamedPipe: Bool = false
    private var lines: [UInt8] = []

    init(_ output: AccessLog.Output) { self.output = output }

    /// The maximum line length in bytes, including the line feed.
    var maxLineLength: Int {
        if self.lines.isEmpty { self.isNamedPipe = self.output.writer.isNamedPipe }
        return self.isNamedPipe ? self.output.maxPipeLineLength : self.output.maxLineLength
    }

    /// The bytes allocated for lines.
    var capacity: Int { self.lines.capacity }

    /// The bytes of the lines that have not been flushed.
    var count: Int { self.lines.count }

    /// Appends a JSON line, truncated if necessary.
    func append(_ line: ByteBuffer) {
        let limit: Int = self.maxLineLength
        if line.readableBytes <= limit {
            line.withUnsafeReadableBytes { self.lines.append(contentsOf: $0) }
        } else {
            self.lines += LogLineTruncator(object: Array(line.readableBytesView)).truncated(to: limit)
        }
        self.lineAppended()
    }

    /// Lets `write` append one line of at most ``maxLineLength`` bytes.
    func appendLine(_ write: (inout [UInt8]) -> Void) {
        write(&self.lines)
        self.lineAppended()
    }

    private func lineAppended() {
        guard self.lines.count >= Self.flushThresholdBytes || self.isUnbuffered else { return }
        self.flush()
        // The next batch of a busy log will be as large.
        if !self.isUnbuffered { self.lines.reserveCapacity(Self.flushThresholdBytes + 2_048) }
    }

    /// Passes the lines to the log thread and frees the buffer, so that an idle output holds no memory.
    func flush() {
        defer { self.lines = [] }
        guard !self.lines.isEmpty else { return }
        // Copy a partly used array, because the queue's limits count lines and not unused capacity.
        let isFull: Bool = self.lines.count > self.lines.capacity / 8 * 7
        self.output.writer.write(isFull ? self.lines : self.lines.withUnsafeBytes { [UInt8]($0) })
    }

    /// Flushes each line at once from now on.
    func stopBuffering() {
        self.isUnbuffered = true
        self.flush()
    }
}

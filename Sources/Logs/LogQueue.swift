import Synchronization

/// A bounded queue of log lines for one destination, shared by the logging threads and the writer thread.
///
/// When it is full, the oldest lines are dropped, since the newest show the node's current state or why it exited.
final class LogQueue: Sendable {
    /// The queue's size limit while writes fail; a disk may stay full for a long time, and memory is needed for
    /// traffic.
    static let maxBytesWhileFailing = 1 << 20

    /// The next step for the writing thread.
    enum NextStep {
        case write([UInt8])
        /// Write a notice that this many chunks were dropped.
        case reportGap(Int)
        /// Close the destination, since no more text follows.
        case close
        /// The queue is empty; wait for more log lines.
        case idle
    }

    private enum CloseMode { case no, whenWritten, now }

    private struct State {
        var pendingChunks = LogChunkQueue()
        /// The unwritten bytes of the current chunk.
        var inProgressBytes = 0
        /// The number of chunks dropped since the last notice.
        var unreportedDropCount = 0
        var isOpen = false
        /// The current error from opening or writing the destination, if any.
        var errorMessage: String?
        var isReopenWanted = false
        /// Why reopening the file after rotation failed, if it did.
        var reopenError: String?
        var closeMode = CloseMode.no
    }

    private let maxBytes: Int
    private let reportsDroppedLines: Bool
    private let counts: LogLossCounters
    private let state = Mutex(State())

    /// Creates an empty queue.
    ///
    /// If `reportsDroppedLines`, a notice is logged where lines were dropped.
    init(maxBytes: Int, reportsDroppedLines: Bool, counts: LogLossCounters) {
        self.maxBytes = maxBytes
        self.reportsDroppedLines = reportsDroppedLines
        self.counts = counts
    }

    // MARK: For the threads that log

    /// Appends whole lines; if there is no room, the oldest are dropped.
    func append(_ chunk: [UInt8]) {
        // Dropped text is freed after the lock was released, because event loops may wait for the lock.
        let dropped = self.state.withLock { state -> [[UInt8]] in
            guard state.closeMode == .no else { return [chunk] }
            state.pendingChunks.append(chunk)
            return self.dropOldestOverLimit(&state)
        }
        self.countDropped(dropped)
    }

    /// Bytes that are still to be written.
    var unwrittenBytes: Int { self.state.withLock { $0.pendingChunks.byteCount + $0.inProgressBytes } }

    /// The current error from opening or writing the destination, if any.
    var errorMessage: String? { self.state.withLock { $0.errorMessage } }

    /// Why reopening the file after rotation failed, if it did.
    var reopenError: String? { self.state.withLock { $0.reopenError } }

    var isOpen: Bool { self.state.withLock { $0.isOpen } }

    /// Requests that the file is opened again.
    func reopen() {
        self.state.withLock { $0.isReopenWanted = true }
    }

    /// Closes the queue; pending lines are discarded if `dropsRest` is set, and otherwise still written.
    func end(dropsRest: Bool) {
        let (dropped, inProgressBytes) = self.state.withLock { state -> ([[UInt8]], Int) in
            guard state.closeMode != .now else { return ([], 0) }
            state.closeMode = dropsRest ? .now : .whenWritten
            guard dropsRest else { return ([], 0) }
            defer { state.inProgressBytes = 0 }
            return (state.pendingChunks.removeAll(), state.inProgressBytes)
        }
        self.countDropped(dropped)
        if inProgressBytes > 0 { self.counts.recordDropped(chunks: 1, bytes: inProgressBytes) }
    }

    // MARK: For the thread that writes

    /// Returns the next step.
    ///
    /// Call this when the previous chunk is finished.
    func next() -> NextStep {
        self.state.withLock { state in
            if self.reportsDroppedLines, state.unreportedDropCount > 0, state.closeMode != .now {
                defer { state.unreportedDropCount = 0 }
                // The length of the dropped-lines notice is not known yet; any positive number marks a write in
                // progress.
                state.inProgressBytes = 1
                return .reportGap(state.unreportedDropCount)
            }
            if let chunk = state.pendingChunks.takeFirst() {
                state.inProgressBytes = chunk.count
                return .write(chunk)
            }
            return state.closeMode == .no ? .idle : .close
        }
    }

    /// Whether the file must be opened again; true once for each request.
    func takeReopenRequest() -> Bool {
        self.state.withLock { state in
            defer { state.isReopenWanted = false }
            return state.isReopenWanted
        }
    }

    /// Whether the queue is closing and accepts no more lines.
    var isClosing: Bool { self.state.withLock { $0.closeMode != .no } }

    /// Whether the queue was closed without flushing.
    var isAborted: Bool { self.state.withLock { $0.closeMode == .now } }

    /// Records that the destination is open and clears any error.
    func recordOpened() {
        self.state.withLock { state in
            state.isOpen = true
            state.errorMessage = nil
            state.reopenError = nil
        }
    }

    /// Records a successful write, which also clears any error.
    func recordProgress(unwritten: Int) {
        self.state.withLock { state in
            state.inProgressBytes = unwritten
            state.errorMessage = nil
        }
    }

    /// Records a failure to open or write.
    func recordFailure(_ errorMessage: String, unwritten: Int) {
        self.counts.recordFailure()
        let dropped = self.state.withLock { state -> [[UInt8]] in
            state.inProgressBytes = unwritten
            state.errorMessage = errorMessage
            return self.dropOldestOverLimit(&state)
        }
        self.countDropped(dropped)
    }

    /// Records that reopening failed and the old file stays in use.
    func reopenFailed(_ errorMessage: String) {
        self.counts.recordFailure()
        self.state.withLock { $0.reopenError = errorMessage }
    }

    /// Records that the rest of the current chunk was dropped.
    func recordDroppedChunk(unwritten: Int) {
        self.counts.recordDropped(chunks: 1, bytes: unwritten)
        self.state.withLock { $0.inProgressBytes = 0 }
    }

    private func dropOldestOverLimit(_ state: inout State) -> [[UInt8]] {
        let max = state.errorMessage == nil ? self.maxBytes : min(self.maxBytes, Self.maxBytesWhileFailing)
        var dropped: [[UInt8]] = []
        while state.pendingChunks.byteCount + state.inProgressBytes > max, let oldest = state.pendingChunks.takeFirst()
        {
            dropped.append(oldest)
        }
        state.unreportedDropCount += dropped.count
        return dropped
    }

    private func countDropped(_ dropped: [[UInt8]]) {
        self.counts.recordDropped(chunks: dropped.count, bytes: dropped.reduce(0) { $0 + $1.count })
    }
}

/// A FIFO queue of log chunks with amortized constant-time removal.
struct LogChunkQueue {
    private var chunks: [[UInt8]] = []
    private var headIndex = 0
    private(set) var byteCount = 0

    mutating func append(_ chunk: [UInt8]) {
        self.chunks.append(chunk)
        self.byteCount += chunk.count
    }

    mutating func takeFirst() -> [UInt8]? {
        guard self.headIndex < self.chunks.count else { return nil }
        let chunk = self.chunks[self.headIndex]
        self.chunks[self.headIndex] = []
        self.headIndex += 1
        self.byteCount -= chunk.count
        // Compact only once half of the entries are consumed. Usually there is just one.
        if self.headIndex * 2 >= self.chunks.count {
            self.chunks.removeFirst(self.headIndex)
            self.headIndex = 0
        }
        return chunk
    }

    mutating func removeAll() -> [[UInt8]] {
        defer { self = LogChunkQueue() }
        return Array(self.chunks[self.headIndex...])
    }
}

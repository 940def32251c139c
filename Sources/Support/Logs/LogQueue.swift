import Synchronization

/// A bounded queue of log lines for one destination, shared by the logging threads and the writer thread.
///
/// When it is full, the oldest lines are dropped, since the newest show the node's current state or why it exited.
final class LogQueue: Sendable {
    /// The queue's size limit in bytes while writes fail.
    ///
    /// It is small because a disk may stay full for a long time, and the memory is needed for traffic.
    static let maxBytesWhileWritesFail = 1 << 20

    /// The time after which a call that has not returned counts as a hung disk.
    static let hangTimeout: Duration = .seconds(5)

    /// The time after which a destination whose queue has never been empty counts as behind.
    private static let backlogTimeout: Duration = .seconds(1)

    /// The log thread's next action for this queue.
    enum NextStep {
        case write([UInt8])
        /// Write a notice that this many chunks of log lines were dropped.
        case reportGap(Int)
        /// Close the log destination, since no more lines will be queued.
        case close
        /// No log lines are queued, so the log writer has nothing to do until more arrive.
        case idle
    }

    private enum CloseMode { case no, whenWritten, now }

    private struct State {
        var maxBytes: Int
        var pendingChunks: LogChunkQueue
        /// The unwritten bytes of the chunk of log lines that is being written.
        var inProgressBytes = 0
        /// The number of log chunks dropped since the last dropped-lines notice.
        var unreportedDropCount = 0
        var isOpen = false
        /// The current error from opening or writing the destination, if any.
        var errorMessage: String?
        var isReopenWanted = false
        /// Why reopening the file after rotation failed, if it did.
        var reopenError: String?
        var closeMode = CloseMode.no
        /// When the writer began its current step or last made progress in it; nil between steps.
        var busySince: SuspendingClock.Instant?
        /// When the first line arrived that the writer has not caught up with.
        var backlogSince: SuspendingClock.Instant?
        /// The thread that runs the writer; nil until the destination's file system is known.
        var thread: LogThread?
    }

    private let reportsDroppedLines: Bool
    private let lossCounters: LogLossCounters
    private let state: Mutex<State>
    private let needsWakeup: Atomic<Bool> = Atomic(false)
    private let hasDropped: Atomic<Bool> = Atomic(false)
    private let hasFoundNamedPipe: Atomic<Bool> = Atomic(false)

    /// Creates an empty queue.
    ///
    /// If `reportsDroppedLines`, a notice is logged where lines were dropped.
    init(maxBytes: Int, reportsDroppedLines: Bool, lossCounters: LogLossCounters, memory: (any LogMemoryShare)? = nil) {
        self.state = Mutex(State(maxBytes: maxBytes, pendingChunks: LogChunkQueue(memory: memory)))
        self.reportsDroppedLines = reportsDroppedLines
        self.lossCounters = lossCounters
    }

    // MARK: For the threads that log

    /// Appends whole lines; if there is no room, the oldest are dropped.
    func append(_ chunk: [UInt8]) {
        // Free dropped log lines after releasing the lock, because event loops may be waiting for it.
        let dropped = self.state.withLock { state -> [[UInt8]] in
            guard state.closeMode == .no else { return [chunk] }
            state.pendingChunks.append(chunk)
            state.backlogSince = state.backlogSince ?? .now
            return self.dropOldestOverLimit(&state)
        }
        self.countDropped(dropped)
    }

    /// Makes the log thread run this queue's writer.
    func wakeWriter() {
        self.needsWakeup.store(true, ordering: .sequentiallyConsistent)
        self.thread?.wake()
    }

    /// Changes the size limit, and drops the oldest lines beyond it.
    func resize(maxBytes: Int) {
        let dropped = self.state.withLock { state -> [[UInt8]] in
            state.maxBytes = maxBytes
            return self.dropOldestOverLimit(&state)
        }
        self.countDropped(dropped)
    }

    /// Drops the oldest lines that the memory budget has no room for.
    func trim(now: SuspendingClock.Instant = .now) {
        self.countDropped(self.state.withLock { self.dropOldestOverLimit(&$0, now: now) })
    }

    /// Drops all lines except those that are being written; the queue stays open.
    func dropPending() { self.countDropped(self.state.withLock { $0.pendingChunks.removeAll() }) }

    /// The number of queued log bytes that have not been written yet.
    var unwrittenBytes: Int { self.state.withLock { $0.pendingChunks.byteCount + $0.inProgressBytes } }

    /// The current error from opening or writing the destination, if any.
    var errorMessage: String? { self.state.withLock { $0.errorMessage } }

    /// Why reopening the file after rotation failed, if it did.
    var reopenError: String? { self.state.withLock { $0.reopenError } }

    var thread: LogThread? { self.state.withLock { $0.thread } }

    var isOpen: Bool { self.state.withLock { $0.isOpen } }

    var isNamedPipe: Bool { self.hasFoundNamedPipe.load(ordering: .relaxed) }

    /// Whether the writer is stuck in a call to open or write the destination.
    func isHung(at now: SuspendingClock.Instant) -> Bool {
        self.state.withLock { $0.busySince }.map { now - $0 >= Self.hangTimeout } ?? false
    }

    /// Returns whether lines were dropped since the last call.
    func takeHasDropped() -> Bool { self.hasDropped.exchange(false, ordering: .relaxed) }

    /// Asks the log thread to reopen the log file, as needed after rotation.
    func requestReopen() {
        self.state.withLock { $0.isReopenWanted = true }
    }

    /// Closes the queue; pending lines are discarded if `discardingPending` is set, and otherwise still written.
    func close(discardingPending: Bool) {
        let (dropped, inProgressBytes) = self.state.withLock { state -> ([[UInt8]], Int) in
            guard state.closeMode != .now else { return ([], 0) }
            state.closeMode = discardingPending ? .now : .whenWritten
            guard discardingPending else { return ([], 0) }
            defer { state.inProgressBytes = 0 }
            return (state.pendingChunks.removeAll(), state.inProgressBytes)
        }
        self.countDropped(dropped)
        if inProgressBytes > 0 { self.countDropped(chunks: 1, bytes: inProgressBytes) }
    }

    // MARK: For the thread that writes

    func setThread(_ thread: LogThread) { self.state.withLock { $0.thread = thread } }

    /// Returns whether ``wakeWriter()`` was called since the last call.
    func takeWakeup() -> Bool { self.needsWakeup.exchange(false, ordering: .sequentiallyConsistent) }

    /// Records that the writer begins or ends a step, during which a disk may block it.
    func setBusy(_ isBusy: Bool) { self.state.withLock { $0.busySince = isBusy ? .now : nil } }

    func setIsNamedPipe(_ isNamedPipe: Bool) { self.hasFoundNamedPipe.store(isNamedPipe, ordering: .relaxed) }

    /// Returns what the log thread should do next.
    ///
    /// Call this once the previous chunk of log lines is written.
    func nextWriterStep() -> NextStep {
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
            state.backlogSince = nil
            return state.closeMode == .no ? .idle : .close
        }
    }

    /// Returns whether reopening the log file was requested, and clears the request.
    func takeReopenRequest() -> Bool {
        self.state.withLock { state in
            defer { state.isReopenWanted = false }
            return state.isReopenWanted
        }
    }

    /// Whether the queue is closing and accepts no more lines.
    var isClosing: Bool { self.state.withLock { $0.closeMode != .no } }

    /// Whether the queue was closed without flushing.
    var wasClosedWithoutFlushing: Bool { self.state.withLock { $0.closeMode == .now } }

    /// Records that the destination is open and clears ``errorMessage``.
    func recordOpened() {
        self.state.withLock { state in
            state.isOpen = true
            state.errorMessage = nil
        }
    }

    /// Records a successful write, which also clears any error.
    func recordProgress(unwrittenBytes: Int) {
        self.state.withLock { state in
            state.inProgressBytes = unwrittenBytes
            state.errorMessage = nil
            if state.busySince != nil { state.busySince = .now }
        }
    }

    /// Records a failure to open or write to the log destination.
    func recordFailure(_ errorMessage: String, unwrittenBytes: Int) {
        self.lossCounters.recordFailure()
        let dropped = self.state.withLock { state -> [[UInt8]] in
            state.inProgressBytes = unwrittenBytes
            state.errorMessage = errorMessage
            return self.dropOldestOverLimit(&state)
        }
        self.countDropped(dropped)
    }

    /// Records that the log file could not be reopened, so the old file stays in use.
    func recordReopenFailure(_ errorMessage: String) {
        self.lossCounters.recordFailure()
        self.state.withLock { $0.reopenError = errorMessage }
    }

    func clearReopenFailure() { self.state.withLock { $0.reopenError = nil } }

    /// Records that the rest of the current chunk was dropped.
    func recordDroppedChunk(unwrittenBytes: Int) {
        self.countDropped(chunks: 1, bytes: unwrittenBytes)
        self.state.withLock { $0.inProgressBytes = 0 }
    }

    private func dropOldestOverLimit(_ state: inout State, now: SuspendingClock.Instant = .now) -> [[UInt8]] {
        let max = state.errorMessage == nil ? state.maxBytes : min(state.maxBytes, Self.maxBytesWhileWritesFail)
        let isBehind: Bool = state.backlogSince.map { now - $0 >= Self.backlogTimeout } ?? false
        var dropped: [[UInt8]] = []
        while state.pendingChunks.byteCount + state.inProgressBytes > max
            || state.pendingChunks.exceedsBudget(isBehind: isBehind),
            let oldest = state.pendingChunks.takeFirst()
        {
            dropped.append(oldest)
        }
        state.unreportedDropCount += dropped.count
        return dropped
    }

    private func countDropped(_ dropped: [[UInt8]]) {
        self.countDropped(chunks: dropped.count, bytes: dropped.reduce(0) { $0 + $1.count })
    }

    private func countDropped(chunks: Int, bytes: Int) {
        guard chunks > 0 else { return }
        self.hasDropped.store(true, ordering: .relaxed)
        self.lossCounters.recordDropped(chunks: chunks, bytes: bytes)
    }
}

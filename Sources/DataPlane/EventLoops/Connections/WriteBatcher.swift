import NIOCore

/// Buffers the small writes of an event loop's connections while it handles events, then sends them in a burst.
///
/// A send that wakes a sleeping receiver costs extra CPU time, and bursts cause fewer wakeups. They also make better
/// use of the CPU's instruction cache.
///
/// Confined to its event loop.
final class WriteBatcher {
    /// The maximum size of a batched write in bytes.
    ///
    /// For larger writes, the copy into the batch costs more than batching saves.
    static let maxWriteSize: Int = 8_192
    /// The maximum total size of a batch in bytes.
    static let maxBatchBytes: Int = 49_152
    /// The maximum nanoseconds that batched writes are delayed while the event loop is still handling events.
    static let maxDelayNanoseconds: UInt64 = 100_000

    /// The position of a write in the batch buffer; empty for none.
    typealias BatchRange = Range<UInt16>

    private let batchBuffer = UnsafeMutableRawBufferPointer.allocate(
        byteCount: WriteBatcher.maxBatchBytes,
        alignment: 16
    )
    private var usedBytes: Int = 0
    /// The connections with a batched write, in write order.
    private var batchedConnections = DoubleBufferedList<SocketConnection>()
    /// The time from which the batch's ``maxDelayNanoseconds`` is measured: the end of the socket event that added its first write.
    private var batchStartedAt: UInt64?
    /// Whether writes are being batched.
    private var isBatching: Bool = false

    deinit { self.batchBuffer.deallocate() }

    /// Starts batching writes.
    func beginBatch() { self.isBatching = true }

    /// Sends the batch and stops batching.
    func endBatch() {
        self.isBatching = false
        self.sendAll()
    }

    /// Adds a write for a connection that has none in the batch; returns nil if it must be sent directly.
    ///
    /// `fill` copies the `count` bytes.
    @inline(__always)
    func addWrite(byteCount count: Int, for connection: SocketConnection, fill: (UnsafeMutableRawBufferPointer) -> Void)
        -> BatchRange?
    {
        guard self.isBatching, count <= Self.maxWriteSize else { return nil }
        if self.usedBytes + count > Self.maxBatchBytes { self.sendAll() }
        let start = self.usedBytes
        self.usedBytes += count
        self.batchedConnections.append(connection)
        fill(UnsafeMutableRawBufferPointer(rebasing: self.batchBuffer[start..<self.usedBytes]))
        return UInt16(start)..<UInt16(self.usedBytes)
    }

    /// Returns the bytes of a batched write.
    func bytes(at range: BatchRange) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: self.batchBuffer[Int(range.lowerBound)..<Int(range.upperBound)])
    }

    /// Sends the batch once ``maxDelayNanoseconds`` has passed.
    ///
    /// Called after each event, so that slow events such as TLS handshakes do not delay other responses for long.
    func sendIfDue() {
        guard !self.batchedConnections.isEmpty else { return }
        let now = NIODeadline.now().uptimeNanoseconds
        guard let since = self.batchStartedAt else { return self.batchStartedAt = now }
        if now &- since >= Self.maxDelayNanoseconds { self.sendAll() }
    }

    private func sendAll() {
        guard !self.batchedConnections.isEmpty else { return }
        let batchedConnections = self.batchedConnections.takeAll()
        for sender in batchedConnections { sender.sendBatchedWriteIfAny() }
        self.batchedConnections.recycle(consume batchedConnections)
        self.usedBytes = 0
        self.batchStartedAt = nil
    }
}

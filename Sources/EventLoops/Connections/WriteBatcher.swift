import NIOCore

/// Buffers the small writes of an event loop's connections while it handles events, then sends them in a burst.
///
/// The sender pays for waking a sleeping receiver, and bursts cause fewer wakeups. They also keep the loop's code and
/// the kernel's code in the CPU cache.
///
/// Confined to its event loop.
final class WriteBatcher {
    /// The maximum size of a batched write.
    ///
    /// Copying more costs more than batching saves.
    static let maxWriteSize: Int = 4_096
    /// The maximum total size of a batch in bytes.
    static let capacity: Int = 49_152
    /// Nanoseconds after which a batch is sent even if events remain.
    static let maxDelay: UInt64 = 100_000

    /// The position of a write in the batch buffer; empty for none.
    typealias BatchRange = Range<UInt16>

    private let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: WriteBatcher.capacity, alignment: 16)
    private var usedBytes: Int = 0
    /// The connections with a batched write, in write order.
    private var senders = DoubleBufferedList<SocketConnection>()
    /// The time from which ``maxDelay`` is measured: the end of the event that made the batch's first write.
    private var batchStartedAt: UInt64?
    /// Whether writes are being batched.
    private var isBatching: Bool = false

    deinit { self.memory.deallocate() }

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
    func addWrite(_ count: Int, of sender: SocketConnection, fill: (UnsafeMutableRawBufferPointer) -> Void)
        -> BatchRange?
    {
        guard self.isBatching, count <= Self.maxWriteSize else { return nil }
        if self.usedBytes + count > Self.capacity { self.sendAll() }
        let start = self.usedBytes
        self.usedBytes += count
        self.senders.append(sender)
        fill(UnsafeMutableRawBufferPointer(rebasing: self.memory[start..<self.usedBytes]))
        return UInt16(start)..<UInt16(self.usedBytes)
    }

    /// Returns the bytes of a batched write.
    func bytes(at range: BatchRange) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: self.memory[Int(range.lowerBound)..<Int(range.upperBound)])
    }

    /// Sends the batch once ``maxDelay`` has passed.
    ///
    /// Called after each event, so that slow events such as TLS handshakes do not delay other responses for long.
    func sendIfDue() {
        guard !self.senders.isEmpty else { return }
        let now = NIODeadline.now().uptimeNanoseconds
        guard let since = self.batchStartedAt else { return self.batchStartedAt = now }
        if now &- since >= Self.maxDelay { self.sendAll() }
    }

    private func sendAll() {
        guard !self.senders.isEmpty else { return }
        let senders = self.senders.take()
        for sender in senders { sender.sendBatched() }
        self.senders.recycle(consume senders)
        self.usedBytes = 0
        self.batchStartedAt = nil
    }
}

/// One queue's part of a memory budget that several logs share.
package protocol LogMemoryShare: Sendable {
    /// Whether the budget allows the bytes that the queue holds; queues that are behind leave room for the others.
    func isWithinBudget(isBehind: Bool) -> Bool

    /// Counts bytes, or releases them if `bytes` is negative.
    func add(_ bytes: Int)
}

/// A FIFO queue of log chunks with amortized constant-time removal.
struct LogChunkQueue {
    private var chunks: [[UInt8]] = []
    private var headIndex = 0
    private let memory: (any LogMemoryShare)?
    private(set) var byteCount = 0 {
        didSet { self.memory?.add(self.byteCount - oldValue) }
    }

    init(memory: (any LogMemoryShare)?) { self.memory = memory }

    /// Whether the oldest chunk must go; a destination that is not behind always keeps the newest.
    func exceedsBudget(isBehind: Bool) -> Bool {
        self.chunks.count - self.headIndex > (isBehind ? 0 : 1)
            && self.memory?.isWithinBudget(isBehind: isBehind) == false
    }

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
        // Compact the array only once half of its chunks are consumed, which keeps removal amortized O(1).
        if self.headIndex * 2 >= self.chunks.count {
            self.chunks.removeFirst(self.headIndex)
            self.headIndex = 0
        }
        return chunk
    }

    mutating func removeAll() -> [[UInt8]] {
        defer { (self.chunks, self.headIndex, self.byteCount) = ([], 0, 0) }
        return Array(self.chunks[self.headIndex...])
    }
}

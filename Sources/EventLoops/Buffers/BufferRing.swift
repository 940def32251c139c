package import NIOCore

/// A per-event-loop ring of buffers, each reused once nothing else references it.
///
/// HTTP/1.1 sends or copies writes immediately, so one buffer is enough. HTTP/2 streams hold theirs until the end of
/// the event loop iteration, when all are sent together.
package struct BufferRing {
    /// The maximum number of buffers.
    ///
    /// More responses than this in one iteration cause allocations.
    private static let maxCount = 64

    /// The buffers in the ring.
    ///
    /// An element is nil while its buffer is taken out to be filled.
    private var buffers: [ByteBuffer?] = [nil]
    /// The index of the buffer that was filled last.
    private var index = 0

    package init() {}

    /// Returns an empty buffer, which must be recycled once it is filled.
    package mutating func take() -> ByteBuffer {
        if let buffer = self.takeFree(self.index) { return buffer }
        // The next buffer is the least recently filled.
        let next = (self.index + 1) % self.buffers.count
        if let buffer = self.takeFree(next) {
            self.index = next
            return buffer
        }
        if self.buffers[next] != nil, self.buffers.count < Self.maxCount {
            self.index += 1
            self.buffers.insert(nil, at: self.index)
        } else {
            self.index = next
        }
        return ByteBufferAllocator().buffer(capacity: BufferPool.initialCapacity)
    }

    /// Returns the last buffer taken to the ring.
    ///
    /// Its bytes may still be in use.
    package mutating func recycle(_ buffer: consuming ByteBuffer) {
        self.buffers[self.index] = buffer.capacity <= BufferPool.maxCapacity ? buffer : nil
    }

    private mutating func takeFree(_ index: Int) -> ByteBuffer? {
        guard self.buffers[index]?.modifyIfUniquelyOwned({ $0.clear() }) != nil else { return nil }
        return self.buffers[index].take()
    }
}

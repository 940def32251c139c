package import NIOCore

/// A per-event-loop ring of buffers, each reused once nothing else references it.
///
/// HTTP/1.1 sends or copies writes immediately, so one buffer is enough. HTTP/2 streams hold theirs until the end of
/// the event loop iteration, when all are sent together.
package struct BufferRing {
    /// The maximum number of buffers in the ring.
    ///
    /// More responses than this in one event loop iteration cause allocations.
    private static let maxBuffers = 64

    /// The buffers in the ring.
    ///
    /// An element is nil while its buffer is taken out to be filled.
    private var buffers: [ByteBuffer?] = []
    /// The index of the buffer that was filled last.
    private var lastFilledIndex = 0

    package init() {}

    /// Returns an empty buffer, which must be recycled once it is filled.
    package mutating func take() -> ByteBuffer {
        if self.buffers.isEmpty {
            // A small array could reuse memory that another thread allocated, and share a cache line with that thread.
            self.buffers.reserveCapacity(Self.maxBuffers)
            self.buffers.append(nil)
        }
        if let buffer = self.takeIfUnreferenced(self.lastFilledIndex) { return buffer }
        // Try the next buffer in the ring, which was filled longest ago and is the most likely to be free.
        let next = (self.lastFilledIndex + 1) % self.buffers.count
        if let buffer = self.takeIfUnreferenced(next) {
            self.lastFilledIndex = next
            return buffer
        }
        if self.buffers[next] != nil, self.buffers.count < Self.maxBuffers {
            self.lastFilledIndex += 1
            self.buffers.insert(nil, at: self.lastFilledIndex)
        } else {
            self.lastFilledIndex = next
        }
        return ByteBufferAllocator().buffer(capacity: BufferPool.initialCapacity)
    }

    /// Puts the buffer from the last ``take()`` back into the ring, even if pending writes still reference its bytes.
    package mutating func recycle(_ buffer: consuming ByteBuffer) {
        self.buffers[self.lastFilledIndex] = buffer.capacity <= BufferPool.maxRecycledBufferBytes ? buffer : nil
    }

    private mutating func takeIfUnreferenced(_ index: Int) -> ByteBuffer? {
        guard self.buffers[index]?.modifyIfUniquelyOwned({ $0.clear() }) != nil else { return nil }
        return self.buffers[index].take()
    }
}

package import NIOCore

/// Buffers that one event loop fills in turn, each again as soon as nobody needs its bytes any more.
///
/// An HTTP/1.1 connection sends or copies what was written at once, so one buffer is enough. Streams of HTTP/2 keep theirs until the
/// end of the loop's turn, when the bytes of all are sent together.
package struct BufferRing {
    /// The most buffers; with more answers than this in one turn, memory is allocated.
    private static let countMax = 64

    /// Each is nil while it is being filled.
    private var buffers: [ByteBuffer?] = [nil]
    /// The index of the buffer that was filled last.
    private var place = 0

    package init() {}

    /// An empty buffer, which is to be given back when it is filled.
    package mutating func take() -> ByteBuffer {
        if let buffer = self.takeFree(self.place) { return buffer }
        // The next one is the one that was filled the longest ago.
        let next = (self.place + 1) % self.buffers.count
        if let buffer = self.takeFree(next) {
            self.place = next
            return buffer
        }
        if self.buffers[next] != nil, self.buffers.count < Self.countMax {
            self.place += 1
            self.buffers.insert(nil, at: self.place)
        } else {
            self.place = next
        }
        return ByteBufferAllocator().buffer(capacity: BufferPool.initialCapacity)
    }

    /// Gives back the buffer that was taken last; its bytes may still be in use.
    package mutating func giveBack(_ buffer: consuming ByteBuffer) {
        self.buffers[self.place] = buffer.capacity <= BufferPool.capacityMax ? buffer : nil
    }

    private mutating func takeFree(_ place: Int) -> ByteBuffer? {
        guard self.buffers[place]?.modifyIfUniquelyOwned({ $0.clear() }) != nil else { return nil }
        return self.buffers[place].take()
    }
}

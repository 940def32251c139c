import NIOCore

/// The part of a ``SpooledBody`` that is in memory.
///
/// A chunk that nearly fills a large buffer is kept as it is. Other chunks are copied together, since each would tie up
/// a whole receive buffer.
struct BodySegments {
    private static let blockBytes: Int = 64 << 10

    /// The offsets in the payload that the segments cover.
    private(set) var range: Range<Int> = 0..<0
    private var segments: [(offset: Int, bytes: ByteBuffer)] = []
    /// The bytes that can still be copied to the last segment.
    private var room: Int = 0

    /// The segments that no longer grow.
    var finished: [ByteBuffer] { self.segments.dropLast(self.room > 0 ? 1 : 0).map(\.bytes) }

    mutating func append(_ chunk: ByteBuffer) {
        var rest: ByteBuffer = chunk
        if rest.readableBytes >= max(Self.blockBytes / 2, rest.storageCapacity / 8 * 7) {
            if self.room > Self.blockBytes / 2, let last = self.segments.popLast() {
                self.segments.append((last.offset, last.bytes.withUnsafeReadableBytes { ByteBuffer(bytes: $0) }))
            }
            self.segments.append((self.range.upperBound, rest))
            (self.range, self.room) = (self.range.lowerBound..<self.range.upperBound + rest.readableBytes, 0)
            return
        }
        while rest.readableBytes > 0 {
            if self.room == 0 {
                self.segments.append((self.range.upperBound, ByteBufferAllocator().buffer(capacity: Self.blockBytes)))
                self.room = Self.blockBytes
            }
            guard let part = rest.readSlice(length: min(self.room, rest.readableBytes)) else { return }
            self.segments[self.segments.count - 1].bytes.writeImmutableBuffer(part)
            self.room -= part.readableBytes
            self.range = self.range.lowerBound..<self.range.upperBound + part.readableBytes
        }
    }

    /// Frees the first of the ``finished`` segments.
    mutating func removeFirst(_ count: Int) {
        self.segments.removeFirst(count)
        self.range = (self.segments.first?.offset ?? self.range.upperBound)..<self.range.upperBound
    }

    /// Returns the rest of the segment at an offset, or nil if the offset is outside ``range``.
    func segment(at offset: Int) -> ByteBuffer? {
        guard self.range.contains(offset) else { return nil }
        var (low, high): (Int, Int) = (0, self.segments.count)
        while high - low > 1 {
            let middle: Int = (low + high) / 2
            if self.segments[middle].offset <= offset { low = middle } else { high = middle }
        }
        var segment: ByteBuffer = self.segments[low].bytes
        segment.moveReaderIndex(forwardBy: offset - self.segments[low].offset)
        return segment
    }
}

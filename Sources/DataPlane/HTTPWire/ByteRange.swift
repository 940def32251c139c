/// A range of bytes, relative to the start of a message head.
package struct ByteRange: Equatable, Sendable, BitwiseCopyable {
    /// Offset of the first byte.
    package var start: UInt32
    /// The length of the range in bytes.
    package var length: UInt32

    /// A range of `length` bytes that begins at `start`.
    package init(start: UInt32, length: UInt32) {
        self.start = start
        self.length = length
    }

    /// The range from `start` up to, not including, `end`; both are offsets below 4 GiB and `start <= end`.
    package init(from start: Int, to end: Int) {
        self.start = UInt32(truncatingIfNeeded: start)
        self.length = UInt32(truncatingIfNeeded: end &- start)
    }

    /// The empty range at offset 0.
    package static var empty: ByteRange { ByteRange(start: 0, length: 0) }

    /// The offset of the range's first byte, as an `Int`.
    package var offset: Int { Int(start) }

    /// The offset just past the range's last byte.
    package var end: Int { Int(start) &+ Int(length) }

    /// The range's length in bytes, as an `Int`.
    package var count: Int { Int(length) }

    package var isEmpty: Bool { length == 0 }

    /// Returns the range's bytes without a bounds check.
    func slice(of base: UnsafeRawPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: base + offset, count: count)
    }

    /// The bytes of this range; `bytes` must begin where the parsed head began.
    ///
    /// - Precondition: the range lies within `bytes`.
    package func slice(of bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: bytes[offset..<end])
    }
}

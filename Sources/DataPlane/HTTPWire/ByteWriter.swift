/// Appends bytes to a fixed buffer.
///
/// Traps instead of overrunning the buffer if the caller has miscalculated its size.
struct ByteWriter {
    private let start: UnsafeMutableRawPointer
    private let end: UnsafeMutableRawPointer
    private var cursor: UnsafeMutableRawPointer

    @inline(__always)
    init(_ start: UnsafeMutableRawPointer, capacity: Int) {
        self.start = start
        end = start + capacity
        cursor = start
    }

    @inline(__always)
    var count: Int { start.distance(to: cursor) }

    @inline(__always)
    mutating func write(_ source: UnsafeRawPointer, count: Int) {
        requireCapacity(for: count)
        cursor.copyMemory(from: source, byteCount: count)
        cursor += count
    }

    @inline(__always)
    mutating func write(_ text: StaticString) {
        write(text.utf8Start, count: text.utf8CodeUnitCount)
    }

    @inline(__always)
    mutating func write(_ bytes: UnsafeRawBufferPointer) {
        if let source = bytes.baseAddress { write(source, count: bytes.count) }
    }

    @inline(__always)
    mutating func write(_ range: ByteRange, of base: UnsafeRawPointer) {
        write(base + range.offset, count: range.count)
    }

    @inline(__always)
    private func requireCapacity(for count: Int) {
        precondition(count <= cursor.distance(to: end), "the buffer is too small for the HTTP message head")
    }

    /// Writes a number in decimal: 1 to 20 digits.
    mutating func write(decimal number: UInt64) {
        var divisor: UInt64 = 1
        while number / divisor >= 10 { divisor &*= 10 }
        while divisor > 0 {
            requireCapacity(for: 1)
            cursor.storeBytes(of: Octet.zero &+ UInt8(truncatingIfNeeded: number / divisor % 10), as: UInt8.self)
            cursor += 1
            divisor /= 10
        }
    }
}

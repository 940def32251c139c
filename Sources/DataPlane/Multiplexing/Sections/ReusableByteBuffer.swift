import HTTPWire

/// A growable byte buffer that is reused between messages.
struct ReusableByteBuffer: ~Copyable {
    private var base: UnsafeMutableRawPointer
    private var capacity: Int
    private(set) var count = 0

    init(capacity: Int = 1_024) {
        self.base = .allocate(byteCount: capacity, alignment: 8)
        self.capacity = capacity
    }

    deinit { self.base.deallocate() }

    /// The contents; valid until the next mutation.
    var bytes: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: self.base, count: self.count) }

    /// Empties the buffer and releases excess capacity.
    mutating func clear() {
        self.count = 0
        guard self.capacity > Self.maxRetainedCapacity else { return }
        self.base.deallocate()
        self.base = .allocate(byteCount: Self.maxRetainedCapacity, alignment: 8)
        self.capacity = Self.maxRetainedCapacity
    }

    /// The maximum capacity in bytes that the buffer keeps after `clear()`.
    private static let maxRetainedCapacity = 16_384

    @inline(__always)
    mutating func append(_ bytes: UnsafeRawBufferPointer) {
        guard let start = bytes.baseAddress else { return }
        if self.capacity &- self.count < bytes.count { self.grow(by: bytes.count) }
        (self.base + self.count).copyMemory(from: start, byteCount: bytes.count)
        self.count &+= bytes.count
    }

    @inline(__always)
    mutating func append(_ text: StaticString) {
        self.append(UnsafeRawBufferPointer(text))
    }

    /// Appends a `String`.
    ///
    /// The label keeps literals on the `StaticString` overload.
    mutating func append(string text: String) {
        var text = text
        text.withUTF8 { self.append(UnsafeRawBufferPointer($0)) }
    }

    @inline(__always)
    mutating func appendHeaderLine(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        self.append(name)
        self.append(": ")
        self.append(value)
        self.append("\r\n")
    }

    /// Appends a Content-Length header.
    mutating func appendContentLength(_ length: UInt64) {
        self.append("Content-Length: ")
        withUnsafeTemporaryAllocation(byteCount: 20, alignment: 1) { digits in
            var (rest, start) = (length, digits.count)
            repeat {
                start -= 1
                digits[start] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
            } while rest > 0
            self.append(UnsafeRawBufferPointer(rebasing: digits[start...]))
        }
        self.append("\r\n")
    }

    mutating func append(_ range: ByteRange, of bytes: UnsafeRawBufferPointer) {
        self.append(UnsafeRawBufferPointer(rebasing: bytes[range.offset..<range.end]))
    }

    @inline(never)
    private mutating func grow(by count: Int) {
        let capacity = max(2 * self.capacity, self.count + count)
        let base = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 8)
        base.copyMemory(from: self.base, byteCount: self.count)
        self.base.deallocate()
        self.base = base
        self.capacity = capacity
    }
}

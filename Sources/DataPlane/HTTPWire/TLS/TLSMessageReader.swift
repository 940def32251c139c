/// A bounds-checked reader for TLS integers and vectors (RFC 8446 section 3).
struct TLSMessageReader {
    private(set) var bytes: UnsafeRawBufferPointer

    init(_ bytes: UnsafeRawBufferPointer) {
        self.bytes = bytes
    }

    var isEmpty: Bool { bytes.isEmpty }

    /// Skips `count` bytes.
    ///
    /// Returns false if too few remain.
    mutating func skip(_ count: Int) -> Bool { take(count) != nil }

    /// Reads a big-endian integer; nil if too few bytes remain.
    mutating func readInteger(bytes count: Int) -> Int? {
        take(count)?.reduce(0) { $0 << 8 | Int($1) }
    }

    /// Reads a length-prefixed vector; nil if it is truncated.
    mutating func readVector(lengthBytes: Int) -> TLSMessageReader? {
        guard let length = readInteger(bytes: lengthBytes) else { return nil }
        return take(length).map { TLSMessageReader($0) }
    }

    private mutating func take(_ count: Int) -> UnsafeRawBufferPointer? {
        guard count <= bytes.count else { return nil }
        let taken = UnsafeRawBufferPointer(rebasing: bytes[..<count])
        bytes = UnsafeRawBufferPointer(rebasing: bytes[count...])
        return taken
    }
}

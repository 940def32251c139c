/// Reads numbers and vectors as TLS writes them (RFC 8446 section 3), and nothing beyond the end.
struct TLSCursor {
    private(set) var bytes: UnsafeRawBufferPointer

    init(_ bytes: UnsafeRawBufferPointer) {
        self.bytes = bytes
    }

    var isEmpty: Bool { bytes.isEmpty }

    /// Passes over bytes; false when there are fewer.
    mutating func skip(_ count: Int) -> Bool { take(count) != nil }

    /// A number of so many bytes, the highest first; nil when there are fewer.
    mutating func number(bytes count: Int) -> Int? {
        take(count)?.reduce(0) { $0 << 8 | Int($1) }
    }

    /// A vector behind its length, which has so many bytes; nil when it is not all there.
    mutating func vector(lengthBytes: Int) -> TLSCursor? {
        guard let length = number(bytes: lengthBytes) else { return nil }
        return take(length).map { TLSCursor($0) }
    }

    private mutating func take(_ count: Int) -> UnsafeRawBufferPointer? {
        guard count <= bytes.count else { return nil }
        let taken = UnsafeRawBufferPointer(rebasing: bytes[..<count])
        bytes = UnsafeRawBufferPointer(rebasing: bytes[count...])
        return taken
    }
}

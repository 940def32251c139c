/// A key or value of a request body that is being scanned.
///
/// Only its start is kept, so a count above ``maxBytes`` means that it was truncated.
struct CapturedBodyValue {
    /// The largest `limit` of a body condition, so that no value of a body within its limit is truncated.
    static let maxBytes: Int = 1 << 20

    private(set) var bytes: [UInt8] = []

    var count: Int { self.bytes.count }

    mutating func append(_ byte: UInt8) { if self.count <= Self.maxBytes { self.bytes.append(byte) } }

    mutating func append(_ bytes: UnsafeRawBufferPointer) {
        self.bytes += UnsafeRawBufferPointer(rebasing: bytes.prefix(Self.maxBytes + 1 - self.count))
    }

    mutating func clear() { self.bytes.removeAll(keepingCapacity: self.count <= 256) }
}

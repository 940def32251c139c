import NIOCore

/// Assembles a frame from the bytes of a connection: four bytes of length in network order, then the sealed bytes.
struct FrameBuffer {
    enum Progress: Equatable {
        /// More bytes are needed.
        case incomplete
        /// The start of the frame, returned once, which is enough to decide whether to read the rest.
        case header([UInt8])
        case complete([UInt8])
        /// The length is 0 or exceeds the limit.
        case oversized
    }

    /// The size in bytes of the length prefix.
    static let prefixSize = 4

    private let maxSize: Int
    private let headerSize: Int
    private var bytes = ByteBuffer()
    private var didReturnHeader = false

    /// Creates a buffer for a frame of up to `maxSize` bytes, excluding the prefix, which yields its first `headerSize`
    /// bytes early.
    init(maxSize: Int, headerSize: Int) {
        self.maxSize = maxSize
        self.headerSize = headerSize
    }

    var count: Int { self.bytes.readableBytes }

    mutating func append(_ more: ByteBuffer) {
        var more = more
        self.bytes.writeBuffer(&more)
    }

    /// Parses the buffered bytes.
    ///
    /// Call repeatedly until the result is `incomplete`, `complete` or `oversized`.
    mutating func next() -> Progress {
        guard let length = self.bytes.getInteger(at: self.bytes.readerIndex, as: UInt32.self) else {
            return .incomplete
        }
        guard length > 0, length <= UInt32(clamping: self.maxSize) else { return .oversized }
        let size = Int(length)
        let start = self.bytes.readerIndex + Self.prefixSize
        let available = self.bytes.readableBytes - Self.prefixSize
        if !self.didReturnHeader, available >= min(size, self.headerSize) {
            self.didReturnHeader = true
            return .header(self.bytes.getBytes(at: start, length: min(size, self.headerSize)) ?? [])
        }
        guard available >= size, let frame = self.bytes.getBytes(at: start, length: size) else { return .incomplete }
        return .complete(frame)
    }

    /// Prepends the length prefix to a frame.
    static func encode(_ frame: [UInt8], allocator: ByteBufferAllocator) -> ByteBuffer {
        var buffer = allocator.buffer(capacity: Self.prefixSize + frame.count)
        buffer.writeInteger(UInt32(clamping: frame.count))
        buffer.writeBytes(frame)
        return buffer
    }
}

import Gossip
import NIOCore

/// Reassembles a frame from a TCP stream: a four-byte big-endian length followed by the encrypted message.
struct GossipFrameDecoder {
    enum Progress: Equatable {
        /// More bytes are needed.
        case incomplete
        /// The frame's header, returned once before the body so that the caller can reject the frame early.
        case header([UInt8])
        case complete([UInt8])
        /// The frame's length prefix is 0 or exceeds the maximum frame size.
        case oversized
    }

    /// The size in bytes of the length prefix.
    static let lengthPrefixSize = 4

    private let maxFrameSize: Int
    private let headerSize: Int
    private var bytes = ByteBuffer()
    private var didReturnHeader = false

    /// Creates a buffer for a frame of up to `maxFrameSize` bytes, excluding the length prefix.
    ///
    /// The first `headerSize` bytes are returned as soon as they arrive.
    init(maxSize: Int, headerSize: Int = SealedMessageHeader.maxSize) {
        self.maxFrameSize = maxSize
        self.headerSize = headerSize
    }

    var bufferedByteCount: Int { self.bytes.readableBytes }

    mutating func append(_ newBytes: ByteBuffer) {
        var newBytes = newBytes
        self.bytes.writeBuffer(&newBytes)
    }

    /// Parses the buffered bytes.
    ///
    /// Call repeatedly until the result is `incomplete`, `complete` or `oversized`.
    mutating func next() -> Progress {
        guard let length = self.bytes.getInteger(at: self.bytes.readerIndex, as: UInt32.self) else {
            return .incomplete
        }
        guard length > 0, length <= UInt32(clamping: self.maxFrameSize) else { return .oversized }
        let size = Int(length)
        let start = self.bytes.readerIndex + Self.lengthPrefixSize
        let available = self.bytes.readableBytes - Self.lengthPrefixSize
        if !self.didReturnHeader, available >= min(size, self.headerSize) {
            self.didReturnHeader = true
            return .header(self.bytes.getBytes(at: start, length: min(size, self.headerSize)) ?? [])
        }
        guard available >= size, let frame = self.bytes.getBytes(at: start, length: size) else { return .incomplete }
        return .complete(frame)
    }

    /// Prepends the length prefix to a frame.
    static func encode(_ frame: [UInt8], allocator: ByteBufferAllocator) -> ByteBuffer {
        var buffer = allocator.buffer(capacity: Self.lengthPrefixSize + frame.count)
        buffer.writeInteger(UInt32(clamping: frame.count))
        buffer.writeBytes(frame)
        return buffer
    }
}

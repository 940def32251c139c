import NIOCore

/// Bytes that wait to be flushed to a connection with TLS.
///
/// The TLS library keeps a buffer as large as the largest flush that a connection ever had, for as long as the connection exists:
/// a burst of 256 KiB to each of ten thousand clients would occupy gigabytes.
package struct TLSWriteQueue {
    /// The maximum bytes per flush, which fit in 32 KiB with the overhead of two TLS records.
    package static let maxSize = 32_000

    private var buffers: [ByteBuffer] = []
    private var index = 0

    mutating func append(_ bytes: ByteBuffer) {
        if bytes.readableBytes > 0 { self.buffers.append(bytes) }
    }

    /// Returns the next bytes to send, merging small buffers and splitting large ones; nil if the queue is empty.
    mutating func next() -> ByteBuffer? {
        guard self.index < self.buffers.count else {
            self.buffers.removeAll(keepingCapacity: self.buffers.capacity <= 16)
            self.index = 0
            return nil
        }
        let left = self.buffers[self.index].readableBytes
        if left > Self.maxSize { return self.buffers[self.index].readSlice(length: Self.maxSize) }
        var chunk = self.take()
        // Coalesce small buffers, such as a message head and a short body, into one TLS write.
        while self.index < self.buffers.count,
            chunk.readableBytes + self.buffers[self.index].readableBytes <= Self.coalesceThreshold
        {
            chunk.writeImmutableBuffer(self.take())
        }
        return chunk
    }

    /// Up to this size, copying is cheaper than a separate TLS record and system call.
    private static let coalesceThreshold = 16_384

    mutating func removeAll() {
        self.buffers = []
        self.index = 0
    }

    private mutating func take() -> ByteBuffer {
        let bytes = self.buffers[self.index]
        self.buffers[self.index] = ByteBuffer()
        self.index += 1
        return bytes
    }
}

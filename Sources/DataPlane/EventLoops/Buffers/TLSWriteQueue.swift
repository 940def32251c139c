import NIOCore

/// Queues writes to a TLS connection, so that they reach NIOSSL in flushes of limited size.
///
/// NIOSSL keeps a buffer as large as a connection's largest flush until it closes: a burst of 256 KiB to each of ten
/// thousand clients would occupy gigabytes.
package struct TLSWriteQueue {
    /// The maximum bytes per flush, which fit in 32 KiB with the overhead of two TLS records.
    package static let maxBytesPerFlush = 32_256

    private var buffers: [ByteBuffer] = []
    private var nextBufferIndex = 0

    mutating func append(_ bytes: ByteBuffer) {
        if bytes.readableBytes > 0 { self.buffers.append(bytes) }
    }

    /// Returns the next bytes to send, merging small buffers and splitting large ones; nil if the queue is empty.
    mutating func takeNextChunkToSend() -> ByteBuffer? {
        guard self.nextBufferIndex < self.buffers.count else {
            self.buffers.removeAll(keepingCapacity: self.buffers.capacity <= 16)
            self.nextBufferIndex = 0
            return nil
        }
        let left = self.buffers[self.nextBufferIndex].readableBytes
        if left > Self.maxBytesPerFlush {
            return self.buffers[self.nextBufferIndex].readSlice(length: Self.maxBytesPerFlush)
        }
        var chunk = self.takeFirstBuffer()
        // Coalesce small buffers, such as a message head and a short body, into one TLS write.
        while self.nextBufferIndex < self.buffers.count,
            chunk.readableBytes + self.buffers[self.nextBufferIndex].readableBytes <= Self.maxCoalescedWriteBytes
        {
            chunk.writeImmutableBuffer(self.takeFirstBuffer())
        }
        return chunk
    }

    /// Up to this many bytes, copying buffers together is cheaper than a separate TLS record and system call.
    private static let maxCoalescedWriteBytes = 16_384

    mutating func removeAll() {
        self.buffers = []
        self.nextBufferIndex = 0
    }

    private mutating func takeFirstBuffer() -> ByteBuffer {
        let bytes = self.buffers[self.nextBufferIndex]
        self.buffers[self.nextBufferIndex] = ByteBuffer()
        self.nextBufferIndex += 1
        return bytes
    }
}

package import NIOCore

/// Reusable buffers of one event loop for message heads and log lines, so that requests need no allocation in a steady state.
package struct BufferPool {
    /// The maximum number of spare buffers.
    ///
    /// More concurrent requests than this cause allocations.
    package static var maxSpareBuffers: Int { 256 }
    /// A buffer that grew beyond this many bytes is not kept.
    static var maxRecycledBufferBytes: Int { 16_384 }
    /// The capacity of a new buffer in bytes, enough for a typical browser's rewritten request head.
    static var initialCapacity: Int { 1_024 }

    var spareBuffers: [ByteBuffer] = []
    let allocator = ByteBufferAllocator()

    package init() {}

    package mutating func take() -> ByteBuffer {
        guard var buffer = self.spareBuffers.popLast() else {
            return self.allocator.buffer(capacity: Self.initialCapacity)
        }
        buffer.clear()
        return buffer
    }

    package mutating func recycle(_ buffer: consuming ByteBuffer) {
        guard self.spareBuffers.count < Self.maxSpareBuffers, buffer.capacity <= Self.maxRecycledBufferBytes else {
            return
        }
        self.spareBuffers.append(buffer)
    }
}

import Glibc
import NIOCore

/// The receive buffers shared by all connections of one event loop.
///
/// Received bytes are usually forwarded at once, so the next read reuses the memory. It stays in the CPU cache, and
/// idle connections need no buffer. A buffer is tied up only while its bytes are retained.
///
/// Confined to its event loop.
package final class SocketReceiveBuffers {
    /// The maximum bytes per socket read.
    ///
    /// Smaller reads are dominated by system call cost, and larger ones overflow the CPU cache. A little under 128 KiB,
    /// a read fits two of the kernel's largest TCP packets or four flushes to NIOSSL, even with added framing.
    package static let maxReadBytes: Int = 128_000
    /// The storage of a buffer for one read, which SwiftNIO rounds up to a power of two.
    static let capacity: Int = 131_072
    /// The maximum size in bytes of a read that is copied to a small buffer, so that retaining it does not tie up a
    /// large one.
    private static let maxBytesCopiedToSmallBuffer = 4_096
    /// The maximum number of large receive buffers, still referenced elsewhere, that are kept for later reuse.
    private static let maxSpareBuffers = 8

    private let allocator = ByteBufferAllocator()
    private var largeBuffer: ByteBuffer
    /// The storage of ``largeBuffer``, valid until that buffer is handed out.
    private var largeBufferStorage: UnsafeMutableRawPointer?
    /// Whether ``largeBuffer`` may be referenced elsewhere.
    ///
    /// Also true before the first read.
    private var isLargeBufferShared: Bool = true
    private var smallBuffer: ByteBuffer
    private var spareBuffers: [ByteBuffer] = []

    init() {
        self.largeBuffer = self.allocator.buffer(capacity: Self.maxReadBytes)
        self.smallBuffer = self.allocator.buffer(capacity: Self.maxBytesCopiedToSmallBuffer)
    }

    /// The result of a read.
    enum ReadResult {
        case bytes(ByteBuffer)
        /// The peer has finished sending.
        case end
        /// The read failed with this errno.
        case failure(CInt)
    }

    /// Reads from a socket once; `limit` is at most ``maxReadBytes``.
    func receive(upTo limit: Int, from socket: CInt) -> ReadResult {
        if self.isLargeBufferShared { self.ensureUniqueLargeBuffer() }
        let count = recv(socket, self.largeBufferStorage, limit, CInt(MSG_DONTWAIT))
        guard count > 0 else { return count == 0 ? .end : .failure(errno) }
        guard count <= Self.maxBytesCopiedToSmallBuffer else {
            self.isLargeBufferShared = true
            self.largeBuffer.moveWriterIndex(to: count)
            return .bytes(self.largeBuffer)
        }
        let bytes = UnsafeRawBufferPointer(start: self.largeBufferStorage, count: count)
        if self.smallBuffer.modifyIfUniquelyOwned({ $0.moveWriterIndex(to: $0.setBytes(bytes, at: 0)) }) == nil {
            self.smallBuffer = self.allocator.buffer(capacity: Self.maxBytesCopiedToSmallBuffer)
            self.smallBuffer.writeBytes(bytes)
        }
        return .bytes(self.smallBuffer)
    }

    /// Ensures that the large receive buffer is uniquely referenced.
    private func ensureUniqueLargeBuffer() {
        if self.largeBuffer.modifyIfUniquelyOwned({ $0.clear() }) == nil { self.replaceLargeBuffer() }
        self.largeBufferStorage = self.largeBuffer.withVeryUnsafeMutableBytes(\.baseAddress)
        self.isLargeBufferShared = false
    }

    /// Switches to another large receive buffer, because the current one's contents are still referenced.
    private func replaceLargeBuffer() {
        // Stop tracking the oldest spare buffer, which is probably queued for a slow receiver and is freed once it is
        // sent.
        if self.spareBuffers.count == Self.maxSpareBuffers { self.spareBuffers.removeFirst() }
        self.spareBuffers.append(self.largeBuffer)
        for index in self.spareBuffers.indices {
            let isFree: Void? = self.spareBuffers[index].modifyIfUniquelyOwned { $0.clear() }
            guard isFree == nil else {
                self.largeBuffer = self.spareBuffers.remove(at: index)
                return
            }
        }
        self.largeBuffer = self.allocator.buffer(capacity: Self.maxReadBytes)
    }
}

extension ByteBuffer {
    /// The same bytes, copied if they would tie up a receive buffer that they do not half fill.
    var compacted: ByteBuffer {
        let size: Int = SocketReceiveBuffers.capacity
        guard self.storageCapacity == size, self.readableBytes <= size / 2 else { return self }
        return self.withUnsafeReadableBytes { ByteBuffer(bytes: $0) }
    }
}

import Glibc
import NIOCore

/// The receive buffers shared by all connections of one event loop.
///
/// Received bytes are usually forwarded at once, so the next read reuses the memory. It stays in the CPU cache, and
/// idle connections need no buffer. A buffer is tied up only while its bytes are retained.
///
/// Confined to its event loop.
final class InputBuffers {
    /// The maximum bytes per read.
    ///
    /// Smaller reads are dominated by system call cost, and larger ones overflow the cache.
    static let size = 131_072
    /// Up to this size, received bytes are copied to a small buffer, so that keeping them does not occupy a large one.
    private static let copyThreshold = 4_096
    /// The maximum number of retained large buffers that are tracked for reuse.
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
        self.largeBuffer = self.allocator.buffer(capacity: Self.size)
        self.smallBuffer = self.allocator.buffer(capacity: Self.copyThreshold)
    }

    /// The result of a read.
    enum ReadResult {
        case bytes(ByteBuffer)
        /// The peer has finished sending.
        case end
        /// The read failed with this errno.
        case failure(CInt)
    }

    /// Reads from a socket once.
    func receive(from socket: CInt) -> ReadResult {
        if self.isLargeBufferShared { self.ensureUniqueLargeBuffer() }
        let count = recv(socket, self.largeBufferStorage, Self.size, CInt(MSG_DONTWAIT))
        guard count > 0 else { return count == 0 ? .end : .failure(errno) }
        guard count <= Self.copyThreshold else {
            self.isLargeBufferShared = true
            self.largeBuffer.moveWriterIndex(to: count)
            return .bytes(self.largeBuffer)
        }
        let bytes = UnsafeRawBufferPointer(start: self.largeBufferStorage, count: count)
        if self.smallBuffer.modifyIfUniquelyOwned({ $0.moveWriterIndex(to: $0.setBytes(bytes, at: 0)) }) == nil {
            self.smallBuffer = self.allocator.buffer(capacity: Self.copyThreshold)
            self.smallBuffer.writeBytes(bytes)
        }
        return .bytes(self.smallBuffer)
    }

    /// Ensures that the large buffer is uniquely owned.
    private func ensureUniqueLargeBuffer() {
        if self.largeBuffer.modifyIfUniquelyOwned({ $0.clear() }) == nil { self.replaceLargeBuffer() }
        self.largeBufferStorage = self.largeBuffer.withVeryUnsafeMutableBytes(\.baseAddress)
        self.isLargeBufferShared = false
    }

    /// Replaces the large buffer while its contents are still referenced.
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
        self.largeBuffer = self.allocator.buffer(capacity: Self.size)
    }
}

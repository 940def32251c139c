import CNGHTTP2

/// Gives the large blocks of a new libnghttp2 session their own memory pages, which an idle connection can release.
///
/// These blocks are the 16 KiB frame buffer and the 4 KiB stream table. libnghttp2 keeps both until the session ends.
struct NGHTTP2Allocator: ~Copyable {
    private struct Blocks {
        var isCreatingSession = false
        var frameBuffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
        var streamTable = UnsafeMutableRawBufferPointer(start: nil, count: 0)

        mutating func untrackBlock(_ block: UnsafeMutableRawPointer?) {
            if block == self.frameBuffer.baseAddress { self.frameBuffer = .init(start: nil, count: 0) }
            if block == self.streamTable.baseAddress { self.streamTable = .init(start: nil, count: 0) }
        }

        mutating func allocateZeroed(count: Int, size: Int) -> UnsafeMutableRawPointer? {
            guard self.isCreatingSession, count * size >= pageSize else { return calloc(count, size) }
            self.streamTable = Self.allocatePages(count * size)
            self.streamTable.initializeMemory(as: UInt8.self, repeating: 0)
            return self.streamTable.baseAddress
        }

        mutating func reallocate(_ block: UnsafeMutableRawPointer?, size: Int) -> UnsafeMutableRawPointer? {
            self.untrackBlock(block)
            guard self.isCreatingSession, block == nil, size >= pageSize else { return realloc(block, size) }
            self.frameBuffer = Self.allocatePages(size)
            return self.frameBuffer.baseAddress
        }

        private static func allocatePages(_ size: Int) -> UnsafeMutableRawBufferPointer {
            var start: UnsafeMutableRawPointer?
            let isAllocated = posix_memalign(&start, pageSize, size) == 0
            return UnsafeMutableRawBufferPointer(start: start, count: isAllocated ? size : 0)
        }
    }

    /// The smallest memory page size on Linux, in bytes.
    private static let pageSize = 4_096

    private let blocks = UnsafeMutablePointer<Blocks>.allocate(capacity: 1)

    init() { self.blocks.initialize(to: Blocks()) }

    deinit { self.blocks.deallocate() }

    /// Calls `create` with the allocation functions for a session, which must be deleted before this allocator.
    func createSession(_ create: (UnsafeMutablePointer<nghttp2_mem>) -> Void) {
        var functions = nghttp2_mem(
            mem_user_data: self.blocks,
            malloc: { size, _ in malloc(size) },
            free: { block, blocks in
                blocks?.assumingMemoryBound(to: Blocks.self).pointee.untrackBlock(block)
                free(block)
            },
            calloc: { $2?.assumingMemoryBound(to: Blocks.self).pointee.allocateZeroed(count: $0, size: $1) },
            realloc: { $2?.assumingMemoryBound(to: Blocks.self).pointee.reallocate($0, size: $1) }
        )
        self.blocks.pointee.isCreatingSession = true
        create(&functions)
        self.blocks.pointee.isCreatingSession = false
    }

    /// Returns the libnghttp2 buffers whose pages may be returned to the kernel, after which they read as zeros.
    ///
    /// The frame buffer qualifies only if it contains the given, fully sent frame, and the stream table only if it is
    /// already all zeros. These checks protect against a libnghttp2 version that uses the buffers differently.
    func discardableBlocks(afterSending frame: UnsafeRawPointer) -> [UnsafeMutableRawBufferPointer] {
        let (buffer, table) = (self.blocks.pointee.frameBuffer, self.blocks.pointee.streamTable)
        let heldFrame = buffer.indices.contains(Int(bitPattern: frame) - Int(bitPattern: buffer.baseAddress))
        return (heldFrame ? [buffer] : []) + (table.allSatisfy { $0 == 0 } ? [table] : [])
    }
}

extension HTTP2Session {
    /// The libnghttp2 buffers whose pages an idle connection may return to the kernel, which replaces them with zeros.
    package var discardableMemory: [UnsafeMutableRawBufferPointer] {
        guard self.isServer, !self.hasOutput, let frame = self.lastSerializedFramePointer else { return [] }
        return self.allocator.discardableBlocks(afterSending: frame)
    }
}

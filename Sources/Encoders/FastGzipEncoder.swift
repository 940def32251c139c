import CISAL
package import HTTPWire

/// A gzip encoder based on ISA-L.
///
/// It matches the ratio of zlib's fastest level in a third of the time.
package final class FastGzipEncoder: BodyEncoder {
    private let stream: UnsafeMutablePointer<isal_zstream>
    private let levelBuffer: UnsafeMutablePointer<UInt8>

    package let memorySize = MemoryLayout<isal_zstream>.size + cisal_level_memory

    package var coding: ContentCoding { .gzip }

    package init() {
        self.stream = .allocate(capacity: 1)
        self.levelBuffer = .allocate(capacity: cisal_level_memory)
        isal_deflate_init(self.stream)
        self.stream.pointee.gzip_flag = UInt16(IGZIP_GZIP)
        self.stream.pointee.level = 1
        self.stream.pointee.level_buf = self.levelBuffer
        self.stream.pointee.level_buf_size = UInt32(cisal_level_memory)
    }

    deinit {
        self.levelBuffer.deallocate()
        self.stream.deallocate()
    }

    package func reset() -> Bool {
        isal_deflate_reset(self.stream)
        // ISA-L changes this flag to "no header" after writing a gzip header.
        self.stream.pointee.gzip_flag = UInt16(IGZIP_GZIP)
        return true
    }

    package func encode(
        _ input: UnsafeRawBufferPointer,
        _ mode: FlushMode,
        into output: UnsafeMutableRawBufferPointer
    ) -> EncodingProgress {
        // The library takes a mutable pointer, and only reads the input.
        let source = input.baseAddress?.assumingMemoryBound(to: UInt8.self)
        self.stream.pointee.next_in = UnsafeMutablePointer(mutating: source)
        self.stream.pointee.avail_in = UInt32(input.count)
        self.stream.pointee.next_out = output.baseAddress?.assumingMemoryBound(to: UInt8.self)
        self.stream.pointee.avail_out = UInt32(output.count)
        self.stream.pointee.end_of_stream = mode == .end ? 1 : 0
        self.stream.pointee.flush = UInt16(mode == .flush ? SYNC_FLUSH : NO_FLUSH)
        let result = isal_deflate(self.stream)
        precondition(result == COMP_OK, "isal_deflate: \(result)")
        let (left, room) = (self.stream.pointee.avail_in, self.stream.pointee.avail_out)
        self.stream.pointee.next_in = nil
        self.stream.pointee.next_out = nil
        // When the output is full, there may be more to write.
        let isDone =
            mode == .end ? self.stream.pointee.internal_state.state == ZSTATE_END : left == 0 && room > 0
        return EncodingProgress(
            bytesRead: input.count - Int(left),
            bytesWritten: output.count - Int(room),
            isDone: isDone
        )
    }
}

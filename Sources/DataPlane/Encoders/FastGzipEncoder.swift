import CISAL
package import HTTPWire

/// A gzip encoder based on ISA-L.
///
/// It matches the ratio of zlib's fastest level in a third of the time.
package final class FastGzipEncoder: BodyEncoder {
    private let stream: UnsafeMutablePointer<isal_zstream>
    private let isalScratchBuffer: UnsafeMutablePointer<UInt8>

    package let memoryFootprintBytes = MemoryLayout<isal_zstream>.size + cisal_level_memory

    package var coding: ContentCoding { .gzip }

    package init() {
        self.stream = .allocate(capacity: 1)
        self.isalScratchBuffer = .allocate(capacity: cisal_level_memory)
        isal_deflate_init(self.stream)
        self.stream.pointee.gzip_flag = UInt16(IGZIP_GZIP)
        self.stream.pointee.level = 1
        self.stream.pointee.level_buf = self.isalScratchBuffer
        self.stream.pointee.level_buf_size = UInt32(cisal_level_memory)
    }

    deinit {
        self.isalScratchBuffer.deallocate()
        self.stream.deallocate()
    }

    package func reset() -> Bool {
        isal_deflate_reset(self.stream)
        // Restore the gzip flag, which ISA-L changes to "no header" once it has written the gzip header.
        self.stream.pointee.gzip_flag = UInt16(IGZIP_GZIP)
        return true
    }

    package func encode(
        _ input: UnsafeRawBufferPointer,
        _ mode: CompressionFlushMode,
        into output: UnsafeMutableRawBufferPointer
    ) -> CompressionProgress {
        // ISA-L requires a mutable input pointer but never writes through it.
        let source = input.baseAddress?.assumingMemoryBound(to: UInt8.self)
        self.stream.pointee.next_in = UnsafeMutablePointer(mutating: source)
        self.stream.pointee.avail_in = UInt32(input.count)
        self.stream.pointee.next_out = output.baseAddress?.assumingMemoryBound(to: UInt8.self)
        self.stream.pointee.avail_out = UInt32(output.count)
        self.stream.pointee.end_of_stream = mode == .end ? 1 : 0
        self.stream.pointee.flush = UInt16(mode == .flush ? SYNC_FLUSH : NO_FLUSH)
        let result = isal_deflate(self.stream)
        precondition(result == COMP_OK, "isal_deflate: \(result)")
        let (left, availableOutput) = (self.stream.pointee.avail_in, self.stream.pointee.avail_out)
        self.stream.pointee.next_in = nil
        self.stream.pointee.next_out = nil
        // A full output buffer means that the compressor may have more data pending.
        let isDone =
            mode == .end ? self.stream.pointee.internal_state.state == ZSTATE_END : left == 0 && availableOutput > 0
        return CompressionProgress(
            bytesRead: input.count - Int(left),
            bytesWritten: output.count - Int(availableOutput),
            isDone: isDone
        )
    }
}

import CZlib
package import HTTPWire

/// A gzip encoder based on zlib.
package final class GzipEncoder: BodyEncoder {
    /// The zlib stream, on the heap because zlib's internal state points back to it.
    private let stream: UnsafeMutablePointer<z_stream>

    package let memoryFootprintBytes: Int

    package var coding: ContentCoding { .gzip }

    /// Creates an encoder; nil if out of memory.
    ///
    /// - Parameters:
    ///   - level: From 1 (fastest) to 9 (smallest).
    ///   - usesLowMemory: Minimizes memory, for many long-lived, low-traffic streams.
    package init?(level: Int, usesLowMemory: Bool = false) {
        // zconf.h gives zlib's memory use as (1 << (windowBits + 2)) + (1 << (memLevel + 9)).
        let (windowBits, memoryLevel): (CInt, CInt) = usesLowMemory ? (12, 5) : (15, 8)
        self.memoryFootprintBytes = 1 << (windowBits + 2) + 1 << (memoryLevel + 9) + 8_192
        self.stream = .allocate(capacity: 1)
        self.stream.initialize(to: z_stream())
        // Adding 16 to windowBits selects the gzip format.
        let result = deflateInit2_(
            self.stream,
            CInt(level),
            Z_DEFLATED,
            windowBits + 16,
            memoryLevel,
            Z_DEFAULT_STRATEGY,
            ZLIB_VERSION,
            CInt(MemoryLayout<z_stream>.size)
        )
        guard result == Z_OK else {
            self.stream.deallocate()
            return nil
        }
    }

    deinit {
        deflateEnd(self.stream)
        self.stream.deallocate()
    }

    package func reset() -> Bool { deflateReset(self.stream) == Z_OK }

    package func encode(
        _ input: UnsafeRawBufferPointer,
        _ mode: CompressionFlushMode,
        into output: UnsafeMutableRawBufferPointer
    ) -> CompressionProgress {
        // zlib requires a mutable input pointer but never writes through it.
        let source = input.baseAddress?.assumingMemoryBound(to: Bytef.self)
        self.stream.pointee.next_in = UnsafeMutablePointer(mutating: source)
        self.stream.pointee.avail_in = uInt(input.count)
        self.stream.pointee.next_out = output.baseAddress?.assumingMemoryBound(to: Bytef.self)
        self.stream.pointee.avail_out = uInt(output.count)
        let flush =
            switch mode {
            case .more: Z_NO_FLUSH
            case .flush: Z_SYNC_FLUSH
            case .end: Z_FINISH
            }
        let result = deflate(self.stream, flush)
        let (left, availableOutput) = (self.stream.pointee.avail_in, self.stream.pointee.avail_out)
        self.stream.pointee.next_in = nil
        self.stream.pointee.next_out = nil
        // A full output buffer means that zlib may have more compressed data pending.
        let isDone = mode == .end ? result == Z_STREAM_END : left == 0 && availableOutput > 0
        return CompressionProgress(
            bytesRead: input.count - Int(left),
            bytesWritten: output.count - Int(availableOutput),
            isDone: isDone
        )
    }
}

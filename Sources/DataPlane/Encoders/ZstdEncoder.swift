import CZstd
package import HTTPWire

package final class ZstdEncoder: BodyEncoder {
    private let context: OpaquePointer

    package let memoryFootprintBytes: Int

    package var coding: ContentCoding { .zstd }

    /// Creates an encoder; nil if out of memory.
    ///
    /// - Parameters:
    ///   - level: From 1 (fastest) to 9 (smallest).
    ///   - usesLowMemory: Minimizes memory, for many long-lived, low-traffic streams.
    package init?(level: Int, usesLowMemory: Bool = false) {
        guard let context = ZSTD_createCCtx() else { return nil }
        ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, CInt(level))
        // Shrink zstd's window and hash tables, whose defaults would take megabytes per response.
        ZSTD_CCtx_setParameter(context, ZSTD_c_windowLog, usesLowMemory ? 12 : 16)
        if usesLowMemory || level > 2 {
            ZSTD_CCtx_setParameter(context, ZSTD_c_hashLog, usesLowMemory ? 12 : 16)
            ZSTD_CCtx_setParameter(context, ZSTD_c_chainLog, usesLowMemory ? 12 : 16)
        }
        // libzstd allocates lazily. Compress empty input now to detect allocation failure and measure memory use.
        var (input, output) = (ZSTD_inBuffer(), ZSTD_outBuffer())
        let result = ZSTD_compressStream2(context, &output, &input, ZSTD_e_continue)
        guard ZSTD_isError(result) == 0, ZSTD_isError(ZSTD_CCtx_reset(context, ZSTD_reset_session_only)) == 0 else {
            ZSTD_freeCCtx(context)
            return nil
        }
        self.context = context
        self.memoryFootprintBytes = ZSTD_sizeof_CCtx(context)
    }

    deinit { ZSTD_freeCCtx(self.context) }

    package func reset() -> Bool { ZSTD_isError(ZSTD_CCtx_reset(self.context, ZSTD_reset_session_only)) == 0 }

    package func encode(
        _ input: UnsafeRawBufferPointer,
        _ mode: CompressionFlushMode,
        into output: UnsafeMutableRawBufferPointer
    ) -> CompressionProgress {
        var source = ZSTD_inBuffer(src: input.baseAddress, size: input.count, pos: 0)
        var target = ZSTD_outBuffer(dst: output.baseAddress, size: output.count, pos: 0)
        let directive =
            switch mode {
            case .more: ZSTD_e_continue
            case .flush: ZSTD_e_flush
            case .end: ZSTD_e_end
            }
        let left = ZSTD_compressStream2(self.context, &target, &source, directive)
        let isDone = source.pos == source.size && (mode == .more || left == 0)
        return CompressionProgress(bytesRead: source.pos, bytesWritten: target.pos, isDone: isDone)
    }
}

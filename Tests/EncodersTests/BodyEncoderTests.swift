import CZlib
import CZstd
import HTTPWire
import Testing

@testable import Encoders

@Suite("Compressing bodies")
struct BodyEncoderTests {
    /// Deterministic pseudo-random words that compress like a web page.
    static func text(_ count: Int) -> [UInt8] {
        var (bytes, seed): ([UInt8], UInt32) = ([], 7)
        while bytes.count < count {
            seed = seed &* 1_664_525 &+ 1_013_904_223
            bytes += Array("word-\(seed >> 20) ".utf8)
        }
        return Array(bytes.prefix(count))
    }

    /// Encodes all input using a small output buffer.
    private func encode(
        _ bytes: [UInt8],
        _ purpose: CompressionFlushMode,
        by encoder: any BodyEncoder,
        outputCapacity: Int = 100
    ) -> [UInt8] {
        var output: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: outputCapacity)
        var position = 0
        while true {
            let step = bytes[position...].withUnsafeBytes { input in
                buffer.withUnsafeMutableBytes { encoder.encode(input, purpose, into: $0) }
            }
            position += step.bytesRead
            output += buffer[..<step.bytesWritten]
            if step.isDone { return output }
        }
    }

    /// Decodes as a client would, and reports whether the stream ended.
    private func decode(_ bytes: [UInt8], _ coding: ContentCoding) -> (bytes: [UInt8], isWhole: Bool) {
        var output = [UInt8](repeating: 0, count: 1 << 20)
        let (count, isWhole) = bytes.withUnsafeBytes { input in
            output.withUnsafeMutableBytes { coding == .gzip ? inflated(input, $0) : decompressed(input, $0) }
        }
        return (Array(output[..<count]), isWhole)
    }

    private func inflated(_ input: UnsafeRawBufferPointer, _ output: UnsafeMutableRawBufferPointer) -> (Int, Bool) {
        var stream = z_stream()
        #expect(inflateInit2_(&stream, 15 + 16, ZLIB_VERSION, CInt(MemoryLayout<z_stream>.size)) == Z_OK)
        defer { inflateEnd(&stream) }
        stream.next_in = UnsafeMutablePointer(mutating: input.baseAddress?.assumingMemoryBound(to: Bytef.self))
        stream.avail_in = uInt(input.count)
        stream.next_out = output.baseAddress?.assumingMemoryBound(to: Bytef.self)
        stream.avail_out = uInt(output.count)
        let result = inflate(&stream, Z_SYNC_FLUSH)
        return (output.count - Int(stream.avail_out), result == Z_STREAM_END)
    }

    private func decompressed(_ input: UnsafeRawBufferPointer, _ output: UnsafeMutableRawBufferPointer) -> (Int, Bool) {
        let context = ZSTD_createDCtx()
        defer { ZSTD_freeDCtx(context) }
        var source = ZSTD_inBuffer(src: input.baseAddress, size: input.count, pos: 0)
        var target = ZSTD_outBuffer(dst: output.baseAddress, size: output.count, pos: 0)
        var left = 1
        while left != 0, source.pos < source.size { left = ZSTD_decompressStream(context, &target, &source) }
        #expect(ZSTD_isError(left) == 0)
        return (target.pos, left == 0)
    }

    @Test("successive bodies decode correctly", arguments: ContentCoding.allCases, [1, 6, 9])
    func whole(coding: ContentCoding, level: Int) throws {
        let encoder = try #require(coding.makeEncoder(level: level, usesLowMemory: level == 6))
        #expect(encoder.coding == coding && encoder.memoryFootprintBytes < (level == 6 ? 100_000 : 1_200_000))
        // `last` is the number of bytes passed together with `.end`.
        for (size, last) in [
            (0, 0), (1, 0), (5_000, 0), (5_000, 5_000), (300_000, 0), (300_000, 90_000), (300_000, 300_000),
        ] {
            let text = Self.text(size)
            let parts = stride(from: 0, to: size - last, by: 70_000).map {
                Array(text[$0..<min(size - last, $0 + 70_000)])
            }
            var encoded = parts.flatMap { encode($0, .more, by: encoder) }
            encoded += encode(Array(text.suffix(last)), .end, by: encoder)
            let decoded = decode(encoded, coding)
            #expect(decoded.isWhole && decoded.bytes == text)
            #expect(size < 5_000 || encoded.count < size / 2)
            #expect(encoder.reset())
        }
    }

    @Test(
        "flushed data decodes before the end, and an aborted body leaves no state",
        arguments: ContentCoding.allCases
    )
    func flushed(coding: ContentCoding) throws {
        let encoder = try #require(coding.makeEncoder(level: 1, usesLowMemory: true))
        var encoded: [UInt8] = []
        var sent: [UInt8] = []
        for event in ["data: 1\n\n", "data: two\n\n", String(repeating: "x", count: 9_000)] {
            sent += Array(event.utf8)
            encoded += encode(Array(event.utf8), .flush, by: encoder, outputCapacity: 16)
            let decoded = decode(encoded, coding)
            #expect(!decoded.isWhole && decoded.bytes == sent)
        }
        #expect(encoder.reset())
        #expect(decode(encode([65], .end, by: encoder), coding).bytes == [65])
    }
}

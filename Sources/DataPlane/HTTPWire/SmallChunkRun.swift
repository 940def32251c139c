/// Consecutive small chunks of a chunked body that have arrived completely and need no rewriting.
///
/// Some backends send a chunk per row or event. Handling each one separately would cost more than copying its data.
package struct SmallChunkRun {
    private static var maxChunkSize: UInt64 { 1_024 }

    package private(set) var chunkCount: Int = 0
    /// The length of the chunks in bytes, including their framing.
    package private(set) var length: Int = 0
    package private(set) var payloadLength: Int = 0

    /// Measures the run at the start of `bytes`, which must be the start of a chunk.
    init(in bytes: UnsafeRawBufferPointer) {
        while let data = Self.dataOfChunk(at: self.length, in: bytes) {
            self.chunkCount &+= 1
            self.length = data.upperBound &+ 2
            self.payloadLength &+= data.count
        }
    }

    /// Copies the data of the chunks from `bytes`, in which the run was found.
    ///
    /// - Precondition: `target` holds at least ``payloadLength`` bytes.
    package func copyPayload(from bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) {
        guard let base = bytes.baseAddress, let start = target.baseAddress else { return }
        var writer: ByteWriter = ByteWriter(start, capacity: target.count)
        var offset: Int = 0
        while offset < self.length, let data = Self.dataOfChunk(at: offset, in: bytes) {
            writer.write(base + data.lowerBound, count: data.count)
            offset = data.upperBound &+ 2
        }
    }

    /// Returns the range of a chunk's data, or nil if the chunk does not belong in a run.
    @inline(__always)
    private static func dataOfChunk(at offset: Int, in bytes: UnsafeRawBufferPointer) -> Range<Int>? {
        let limit: Int = min(bytes.count &- offset, ChunkSizeLine.maxLength)
        guard let base = bytes.baseAddress else { return nil }
        let line: ChunkSizeLine
        do throws(ChunkSizeLine.ParseInterruption) {
            line = try ChunkSizeLine.parse(base + offset, endOffset: limit, sentBy: .client)
        } catch {
            return nil
        }
        guard line.isCanonical, line.size > 0, line.size <= self.maxChunkSize else { return nil }
        let start: Int = offset &+ line.length
        let end: Int = start &+ Int(line.size)
        guard end &+ 2 <= bytes.count, base[octet: end] == Octet.carriageReturn, base[octet: end &+ 1] == Octet.lineFeed
        else { return nil }
        return start..<end
    }
}

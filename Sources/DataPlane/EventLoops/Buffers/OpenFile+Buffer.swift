package import Files
package import NIOCore

extension OpenFile {
    /// Appends a byte range of the file to `buffer`; returns false if the range can no longer be read.
    package func read(_ byteRange: Range<Int>, into buffer: inout ByteBuffer) -> Bool {
        let written = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: byteRange.count) { memory in
            let memory = UnsafeMutableRawBufferPointer(rebasing: memory[..<byteRange.count])
            return self.read(from: byteRange.lowerBound, into: memory, mayBlock: true) == .bytes(byteRange.count)
                ? byteRange.count : 0
        }
        return written == byteRange.count
    }
}

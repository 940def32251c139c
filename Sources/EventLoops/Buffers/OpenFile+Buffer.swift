package import Files
package import NIOCore

extension OpenFile {
    /// Appends a byte range of the file to `buffer`; returns false if the range can no longer be read.
    package func read(_ part: Range<Int>, into buffer: inout ByteBuffer) -> Bool {
        let written = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: part.count) { memory in
            let memory = UnsafeMutableRawBufferPointer(rebasing: memory[..<part.count])
            return self.read(from: part.lowerBound, into: memory, mayBlock: true) == .bytes(part.count) ? part.count : 0
        }
        return written == part.count
    }
}

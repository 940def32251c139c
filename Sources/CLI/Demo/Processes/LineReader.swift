import Glibc

struct LineReader {
    /// The maximum line length in bytes.
    ///
    /// A longer line is treated as EOF.
    private static let maxLineSize = 65_536

    let descriptor: Int32
    private(set) var isAtEnd = false
    private var partialLine: [UInt8] = []

    init(_ descriptor: Int32) {
        self.descriptor = descriptor
    }

    /// Waits up to `timeoutMilliseconds` milliseconds for input, or forever if negative, and returns the complete lines.
    mutating func readLines(timeoutMilliseconds: Int32) -> [String] {
        guard !isAtEnd else { return [] }
        var entry = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard poll(&entry, 1, timeoutMilliseconds) > 0 else { return [] }
        var chunk = [UInt8](repeating: 0, count: 4_096)
        let count = read(descriptor, &chunk, chunk.count)
        if count < 0, errno == EINTR || errno == EAGAIN { return [] }
        guard count > 0, partialLine.count <= Self.maxLineSize else {
            isAtEnd = true
            return []
        }
        partialLine += chunk[..<count]
        var lines: [String] = []
        while let end = partialLine.firstIndex(of: UInt8(ascii: "\n")) {
            lines.append(String(decoding: partialLine[..<end], as: UTF8.self))
            partialLine.removeSubrange(...end)
        }
        return lines
    }
}

/// Reads a table's file through a window, so that neither a large file nor many small pages are costly.
struct TableFileReader {
    static let windowSize: Int = 768 << 10

    let size: Int
    private let read: (Range<Int>) throws(SharedTableFileError) -> [UInt8]
    private var window: [UInt8] = []
    private var windowOffset: Int = 0

    init(size: Int, read: @escaping (Range<Int>) throws(SharedTableFileError) -> [UInt8]) {
        (self.size, self.read) = (size, read)
    }

    /// Returns `count` bytes, or fewer at the end of the file.
    mutating func bytes(at offset: Int, count: Int) throws(SharedTableFileError) -> ArraySlice<UInt8> {
        if offset < windowOffset || min(offset + count, size) > windowOffset + window.count {
            window = []
            window = try read(offset..<min(offset + max(count, Self.windowSize), size))
            windowOffset = offset
        }
        return window.dropFirst(offset - windowOffset).prefix(count)
    }

    /// Returns the offset that follows the next occurrence of `marker`.
    mutating func end(ofFirst marker: [UInt8], from start: Int) throws(SharedTableFileError) -> Int? {
        let step: Int = 4_096
        for offset in stride(from: start, to: size, by: step) {
            let part: ArraySlice<UInt8> = try bytes(at: offset, count: step + marker.count - 1)
            if let found = part.firstRange(of: marker) { return offset + found.upperBound - part.startIndex }
        }
        return nil
    }
}

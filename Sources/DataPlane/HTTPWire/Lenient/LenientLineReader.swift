/// Splits a backend's head or trailers into lines, accepting bare LF and folded lines (obs-fold, RFC 9112, section
/// 5.2).
struct LenientLineReader {
    private let bytes: UnsafeRawBufferPointer
    /// Where the next line begins.
    private(set) var position = 0
    /// Whether a line so far ended with LF alone.
    private(set) var hasBareLineFeed = false

    init(_ bytes: UnsafeRawBufferPointer) {
        self.bytes = bytes
    }

    /// Skips empty lines and returns whether there were any.
    mutating func skipEmptyLines() -> Bool {
        let start = position
        while position < bytes.count {
            let length = bytes[position] == Octet.carriageReturn ? 2 : 1
            guard position + length <= bytes.count, bytes[position + length - 1] == Octet.lineFeed else { break }
            position += length
        }
        return position > start
    }

    /// Returns the next line without its terminator, or nil if more bytes are needed.
    ///
    /// With `allowsFolding`, a following line that begins with whitespace continues this one.
    mutating func next(allowsFolding: Bool = true) -> UnsafeRawBufferPointer? {
        var (end, isBare) = (position, false)
        while true {
            guard let lineFeed = bytes[end...].firstIndex(of: Octet.lineFeed) else { return nil }
            let hasReturn = lineFeed > position && bytes[lineFeed - 1] == Octet.carriageReturn
            if !hasReturn { isBare = true }
            let line = UnsafeRawBufferPointer(rebasing: bytes[position..<(hasReturn ? lineFeed - 1 : lineFeed)])
            end = lineFeed + 1
            if allowsFolding, !line.isEmpty {
                guard end < bytes.count else { return nil }
                if ByteClass.isSpaceOrTab(bytes[end]) { continue }
            }
            position = end
            if isBare { hasBareLineFeed = true }
            return line
        }
    }
}

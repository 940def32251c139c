extension SourceText {
    /// The text of a file in UTF-8, or in UTF-16 as some programs on Windows save it; without a byte order mark.
    static func decoded(_ bytes: [UInt8]) throws(Problem) -> String {
        if let isBigEndian = isUTF16BigEndian(bytes) {
            let units = stride(from: 0, to: bytes.count - 1, by: 2).map { index in
                let (one, other) = (UInt16(bytes[index]), UInt16(bytes[index + 1]))
                return isBigEndian ? one << 8 | other : other << 8 | one
            }
            guard bytes.count.isMultiple(of: 2), let text = String(validating: units, as: UTF16.self) else {
                throw Problem(
                    message: "is not valid UTF-16; save the file as UTF-8",
                    location: SourceLocation(line: 1, column: 1)
                )
            }
            return withoutByteOrderMark(text)
        }
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw Problem(
                message: "is not UTF-8 text; save the file as UTF-8",
                location: firstInvalidUTF8(in: bytes)
            )
        }
        return withoutByteOrderMark(text)
    }

    /// Detects the byte order of UTF-16; nil for other encodings.
    ///
    /// A configuration starts with ASCII, so without a BOM every other byte is zero (YAML 1.2, 5.2).
    private static func isUTF16BigEndian(_ bytes: [UInt8]) -> Bool? {
        if bytes.starts(with: [0xFE, 0xFF]) { return true }
        if bytes.starts(with: [0xFF, 0xFE]) { return false }
        guard bytes.count >= 4 else { return nil }
        switch (bytes[0], bytes[1], bytes[2], bytes[3]) {
        case (0, 1..., 0, 1...): return true
        case (1..., 0, 1..., 0): return false
        default: return nil
        }
    }
}

/// Normalizes the encoding, byte order mark and line endings of text files.
package enum TextFileNormalizer {
    private static let byteOrderMark = Array("\u{FEFF}".utf8)

    /// Returns a line-based file as UTF-8 with LF line endings, without byte order marks or trailing whitespace.
    ///
    /// Line numbers stay the same, and bytes in other encodings are left unchanged.
    package static func normalized(_ bytes: [UInt8]) -> [UInt8] {
        let bytes = self.convertedToUTF8(of: bytes) ?? bytes
        let lineEnd = UInt8(ascii: bytes.contains(UInt8(ascii: "\n")) ? "\n" : "\r")
        var output: [UInt8] = []
        output.reserveCapacity(bytes.count)
        var start = 0
        while start < bytes.count {
            let end = bytes[start...].firstIndex(of: lineEnd) ?? bytes.count
            output += self.trimmed(bytes[start..<end])
            if end < bytes.count { output.append(UInt8(ascii: "\n")) }
            start = end + 1
        }
        // Return the original array if nothing changed, to avoid keeping a second copy of a large file.
        return output == bytes ? bytes : output
    }

    private static func trimmed(_ line: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        // Concatenated files, such as certificate chains, may have a byte order mark on any line.
        var line = self.withoutByteOrderMark(line)
        while let last = line.last {
            let isNoBreakSpace = last == 0xA0 && line.dropLast().last == 0xC2
            guard isNoBreakSpace || last == 0x20 || last == 0x09 || last == 0x0D else { break }
            line = line.dropLast(isNoBreakSpace ? 2 : 1)
        }
        return line
    }

    private static func withoutByteOrderMark(_ bytes: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        bytes.starts(with: self.byteOrderMark) ? bytes.dropFirst(self.byteOrderMark.count) : bytes
    }

    /// Converts UTF-16 and UTF-32 to UTF-8, and removes a byte order mark; nil if the conversion fails.
    package static func convertedToUTF8(of bytes: [UInt8]) -> [UInt8]? {
        guard let (width, isBigEndian) = self.detectUTF16Or32(of: bytes) else {
            return Array(self.withoutByteOrderMark(bytes[...]))
        }
        guard bytes.count.isMultiple(of: width) else { return nil }
        let units = stride(from: 0, to: bytes.count, by: width).lazy.map { start in
            (0..<width).reduce(UInt32(0)) { $0 << 8 | UInt32(bytes[start + (isBigEndian ? $1 : width - 1 - $1)]) }
        }
        let text =
            width == 2
            ? String(validating: units.map { UInt16($0) }, as: UTF16.self)
            : String(decoding: Array(units), as: UTF32.self)
        return text.map { Array(self.withoutByteOrderMark(ArraySlice($0.utf8))) }
    }

    /// Detects UTF-16 and UTF-32 by a byte order mark, or by the zero bytes of leading ASCII (YAML 1.2 section 5.2).
    private static func detectUTF16Or32(of bytes: [UInt8]) -> (width: Int, isBigEndian: Bool)? {
        func byte(_ index: Int) -> Int { index < bytes.count ? Int(bytes[index]) : -1 }
        return switch (byte(0), byte(1), byte(2), byte(3)) {
        case (0, 0, 0xFE, 0xFF): (4, true)
        case (0xFF, 0xFE, 0, 0): (4, false)
        case (0xFE, 0xFF, _, _), (0, 1..., 0, 1...): (2, true)
        case (0xFF, 0xFE, _, _), (1..., 0, 1..., 0): (2, false)
        default: nil
        }
    }

    /// Returns a warning about the first line that is not valid UTF-8, ignoring `#` comments; nil if there is none.
    package static func encodingWarning(for bytes: [UInt8], path: String) -> String? {
        guard String(validating: bytes, as: UTF8.self) == nil else { return nil }
        return bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
            .firstIndex { $0.first != UInt8(ascii: "#") && String(validating: $0, as: UTF8.self) == nil }
            .map {
                "\(path):\($0 + 1): is not UTF-8, so the entry on this line may never match; save the file as UTF-8"
            }
    }
}

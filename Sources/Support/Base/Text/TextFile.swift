import FoundationEssentials

/// A text file or downloaded document, in UTF-8.
package struct TextFile: Sendable {
    /// The error message, after the file's name, for contents that cannot be decoded.
    package static let encodingError: String = "is not UTF-8 text; save the file as UTF-8"

    private static let byteOrderMark: [UInt8] = Array("\u{FEFF}".utf8)

    /// The contents without a leading byte order mark.
    ///
    /// They may have invalid bytes, such as a comment in Latin-1.
    package let bytes: [UInt8]

    /// Returns nil for invalid UTF-16 or UTF-32, and for NUL characters, as when UTF-16 was appended to UTF-8.
    ///
    /// `allowsNUL` leaves those characters to the caller.
    package init?(_ contents: [UInt8], allowsNUL: Bool = false) {
        let bytes: [UInt8]? =
            Self.encoding(of: contents).name == .utf8 ? contents : Self.decode(contents).map { Array($0.utf8) }
        guard let bytes, allowsNUL || !bytes.contains(0) else { return nil }
        self.bytes = bytes.starts(with: Self.byteOrderMark) ? Array(bytes.dropFirst(Self.byteOrderMark.count)) : bytes
    }

    /// Decodes a whole file and drops its byte order mark; nil if any byte is invalid.
    package static func decode(_ contents: [UInt8]) -> String? {
        let (name, unitSize) = self.encoding(of: contents)
        // Foundation would silently drop an incomplete last unit.
        return contents.count.isMultiple(of: unitSize) ? String(bytes: contents, encoding: name) : nil
    }

    /// The encoding that the first bytes declare (YAML 1.2 section 5.2).
    ///
    /// Foundation does this only for a path, and only by the byte order mark. Stored rollouts may have any of these.
    private static func encoding(of contents: [UInt8]) -> (name: String.Encoding, unitSize: Int) {
        switch contents.prefix(4) {
        case [0, 0, 0xFE, 0xFF], [0xFF, 0xFE, 0, 0]: (.utf32, 4)
        case let start where start.starts(with: [0xFE, 0xFF]) || start.starts(with: [0xFF, 0xFE]): (.utf16, 2)
        case let start where start.map { min($0, 1) } == [0, 1, 0, 1]: (.utf16BigEndian, 2)
        case let start where start.map { min($0, 1) } == [1, 0, 1, 0]: (.utf16LittleEndian, 2)
        default: (.utf8, 1)
        }
    }

    /// The lines without trailing whitespace, as slices of ``bytes``.
    package var lines: some Sequence<ArraySlice<UInt8>> {
        self.untrimmedLines.lazy.map { line in
            var line: ArraySlice<UInt8> = line
            while let last = line.last {
                let isNoBreakSpace: Bool = last == 0xA0 && line.dropLast().last == 0xC2
                guard isNoBreakSpace || last == 0x20 || last == 0x09 || last == 0x0D else { break }
                line = line.dropLast(isNoBreakSpace ? 2 : 1)
            }
            return line
        }
    }

    /// The text with LF line ends, and with U+FFFD in place of invalid bytes.
    package var lossyText: String { String(decoding: self.untrimmedLines.flatMap { $0 + [0x0A] }, as: UTF8.self) }

    /// The lines, which end with LF or CRLF, or with CR in a file without LF.
    ///
    /// In concatenated files, any line may start with a byte order mark.
    private var untrimmedLines: some Sequence<ArraySlice<UInt8>> {
        let lineEnd: UInt8 = self.bytes.contains(0x0A) ? 0x0A : 0x0D
        return sequence(state: self.bytes[...]) { rest in
            guard !rest.isEmpty else { return nil }
            var line: ArraySlice<UInt8> = rest.prefix { $0 != lineEnd }
            rest = rest[line.endIndex...].dropFirst()
            while line.last == 0x0D { line = line.dropLast() }
            return line.starts(with: Self.byteOrderMark) ? line.dropFirst(Self.byteOrderMark.count) : line
        }
    }

    /// Returns a warning about the first line that is not valid UTF-8, ignoring `#` comments; nil if there is none.
    package func encodingWarning(path: String) -> String? {
        guard String(validating: self.bytes, as: UTF8.self) == nil else { return nil }
        return self.lines.enumerated()
            .first { $1.first != UInt8(ascii: "#") && String(validating: $1, as: UTF8.self) == nil }
            .map {
                "\(path):\($0.offset + 1): is not UTF-8, so the entry on this line may never match; save the file as UTF-8"
            }
    }
}

/// How a value is written into a log line, so that it cannot inject a line break or a field delimiter.
enum LogEscaping: Sendable {
    /// The `\x22` escapes of Apache and nginx.
    case hex
    case hexWithSpaces
    /// The inside of a JSON string. Valid UTF-8 keeps its meaning, and any other byte becomes U+00xx.
    case jsonString
    /// A JSON number or literal if the value is one, and otherwise a string.
    case jsonValue

    /// The most bytes that one byte of a value takes.
    static let maxGrowth: Int = 6

    /// Returns the escape sequence for a byte in a JSON string.
    static func jsonEscapeSequence(for byte: UInt8) -> [UInt8] {
        if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\") { return [UInt8(ascii: "\\"), byte] }
        return Array("\\u00".utf8) + self.hexDigits(byte)
    }

    private static func hexDigits(_ byte: UInt8) -> [UInt8] {
        [byte >> 4, byte & 0xF].map { $0 < 10 ? UInt8(ascii: "0") + $0 : UInt8(ascii: "a") + $0 - 10 }
    }

    /// Returns the text for a missing value, given the default that the format has after `|`.
    func missingValue(fallback: String?) -> String {
        // Without a default, the text is `-`, so that no column disappears.
        guard self == .jsonValue else { return fallback ?? "-" }
        guard let fallback, let first = fallback.first else { return "null" }
        return "\"[".contains(first) || Self.isJSONLiteral(fallback.utf8) ? fallback : "\"\(fallback)\""
    }

    /// Writes a value, and returns the part of the line that may be truncated.
    func write(_ value: UnsafeRawBufferPointer, to writer: inout LogLineWriter) -> Range<Int> {
        if self == .jsonValue {
            guard !Self.isJSONLiteral(value) else {
                writer.write(bytes: value)
                return 0..<0
            }
            writer.write("\"")
        }
        let start: Int = writer.writtenByteCount
        var rest: UnsafeRawBufferPointer = value
        while true {
            var plain: Int = rest.unescapedPrefixLength
            if self == .hexWithSpaces { plain = rest[..<plain].firstIndex(of: UInt8(ascii: " ")) ?? plain }
            writer.write(bytes: UnsafeRawBufferPointer(rebasing: rest[..<plain]))
            guard plain < rest.count else { break }
            let length: Int = self.writeFirstCharacter(
                of: UnsafeRawBufferPointer(rebasing: rest[plain...]),
                to: &writer
            )
            rest = UnsafeRawBufferPointer(rebasing: rest[(plain + length)...])
        }
        let end: Int = writer.writtenByteCount
        if self == .jsonValue { writer.write("\"") }
        return start..<end
    }

    /// Writes a character that is not plain ASCII, and returns its length in `text`.
    @inline(never)
    private func writeFirstCharacter(of text: UnsafeRawBufferPointer, to writer: inout LogLineWriter) -> Int {
        func write(_ bytes: [UInt8]) { bytes.withUnsafeBytes { writer.write(bytes: $0) } }
        guard self == .jsonString || self == .jsonValue else {
            write("\\x".utf8 + Self.hexDigits(text[0]))
            return 1
        }
        var (parser, bytes): (UTF8.ForwardParser, UnsafeRawBufferPointer.Iterator) = (.init(), text.makeIterator())
        guard case .valid(let encoded) = parser.parseScalar(from: &bytes), encoded.count > 1 else {
            write(Self.jsonEscapeSequence(for: text[0]))
            return 1
        }
        let scalar: Unicode.Scalar = UTF8.decode(encoded)
        switch scalar.properties.generalCategory {
        // These would break the line for some readers, or control a terminal.
        case .control, .format, .lineSeparator, .paragraphSeparator:
            for unit in scalar.utf16 {
                write("\\u".utf8 + Self.hexDigits(UInt8(unit >> 8)) + Self.hexDigits(UInt8(unit & 0xFF)))
            }
        default: writer.write(bytes: UnsafeRawBufferPointer(rebasing: text[..<encoded.count]))
        }
        return encoded.count
    }

    /// Whether the text is `true`, `false`, `null` or a decimal number that is too short to need truncation.
    private static func isJSONLiteral(_ text: some Collection<UInt8>) -> Bool {
        func isDigit(_ byte: UInt8) -> Bool { byte &- UInt8(ascii: "0") < 10 }
        let unsigned = text.dropFirst(text.first == UInt8(ascii: "-") ? 1 : 0)
        let whole = unsigned.prefix(while: isDigit)
        guard let first = whole.first else {
            return ["true", "false", "null"].contains { text.elementsEqual($0.utf8) }
        }
        guard text.count <= 24, whole.count == 1 || first != UInt8(ascii: "0") else { return false }
        let rest = unsigned[whole.endIndex...]
        return rest.isEmpty || rest.first == UInt8(ascii: ".") && rest.count > 1 && rest.dropFirst().allSatisfy(isDigit)
    }
}

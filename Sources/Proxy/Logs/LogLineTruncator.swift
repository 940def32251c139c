import Base

/// Truncates an access log line that its consumer would otherwise split or drop.
///
/// The longest values are shortened, so that all fields and quotes are preserved.
struct LogLineTruncator {
    /// The log line, including its trailing line feed.
    private let line: [UInt8]
    /// The ordered ranges of the escaped values.
    private let values: [Range<Int>]
    /// The suffix of a truncated value.
    ///
    /// Clients cannot forge it, since non-ASCII bytes are always escaped individually.
    private let ellipsis: [UInt8]
    /// The field added to a truncated JSON object; empty for template lines.
    private let truncationField: [UInt8]

    /// Wraps a template line with the ranges of its values.
    init(_ line: [UInt8], values: [Range<Int>], isJSON: Bool) {
        self.line = line
        self.values = values
        self.ellipsis = Array((isJSON ? "\\u2026" : TextSanitizer.ellipsis).utf8)
        self.truncationField = []
    }

    /// Wraps a compact JSON object, whose string values may be truncated.
    init(object line: [UInt8]) {
        self.line = line
        self.ellipsis = Array("\\u2026".utf8)
        self.truncationField = Array(",\"shortened\":true".utf8)
        var values: [Range<Int>] = []
        var offset = 0
        while let quote = line[offset...].firstIndex(of: UInt8(ascii: "\"")) {
            var end = quote + 1
            while end < line.count, line[end] != UInt8(ascii: "\"") { end += Self.escapedLength(line[end...]) }
            if quote > 0, line[quote - 1] == UInt8(ascii: ":") { values.append(quote + 1..<min(end, line.count)) }
            offset = min(end + 1, line.count)
        }
        self.values = values
    }

    /// Returns the line truncated to the given number of bytes.
    func truncated(to maxSize: Int) -> [UInt8] {
        let lengths = self.values.map(\.count)
        let others = self.line.count - lengths.reduce(0, +) + self.truncationField.count
        let most = TruncationBudget.maxLength(for: lengths, in: maxSize - others)
        var output: [UInt8] = []
        output.reserveCapacity(maxSize)
        var offset = 0
        for value in self.values {
            output += self.line[offset..<value.lowerBound]
            output += value.count <= most ? self.line[value] : self.prefix(of: self.line[value], maxSize: most)
            offset = value.upperBound
        }
        output += self.line[offset...]
        if !self.truncationField.isEmpty {
            output.insert(contentsOf: self.truncationField, at: output.count - "}\n".utf8.count)
        }
        guard output.count > maxSize else { return output }
        // The template's literal text is itself too long; cut it at a UTF-8 boundary.
        var end = max(0, maxSize - self.ellipsis.count - 1)
        while end > 0, output[end] & 0xC0 == 0x80 { end -= 1 }
        return output[..<end] + self.ellipsis + [UInt8(ascii: "\n")]
    }

    /// Truncates a value and appends the ellipsis, without splitting an escape or a character.
    private func prefix(of value: ArraySlice<UInt8>, maxSize: Int) -> ArraySlice<UInt8> {
        let last = value.startIndex + maxSize - self.ellipsis.count
        var (end, next, continued) = (value.startIndex, value.startIndex, 0)
        while next <= last {
            // Valid UTF-8 has at most three consecutive continuation bytes.
            continued = Self.isContinuation(value[next...]) ? continued + 1 : 0
            if continued == 0 || continued > 3 { end = next }
            next += Self.escapedLength(value[next...])
        }
        return value[..<end] + self.ellipsis
    }

    /// The length of a byte as it is written: `a`, `\"`, `\x22` or `\u0022`.
    private static func escapedLength(_ text: ArraySlice<UInt8>) -> Int {
        guard text.first == UInt8(ascii: "\\") else { return 1 }
        return switch text.dropFirst().first {
        case UInt8(ascii: "x"): 4
        case UInt8(ascii: "u"): 6
        default: 2
        }
    }

    /// Whether an escape encodes a UTF-8 continuation byte (`80` to `bf`).
    private static func isContinuation(_ text: ArraySlice<UInt8>) -> Bool {
        let length = self.escapedLength(text)
        guard length > 2 else { return false }
        return "89ab".utf8.contains(text[text.startIndex + length - 2])
    }
}

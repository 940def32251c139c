import Base

/// Truncates an access log line that its consumer would otherwise split or drop.
///
/// The longest values are shortened, so that all fields and quotes are preserved.
struct LogLineTruncator {
    /// The log line, including its trailing line feed.
    private let line: [UInt8]
    /// The byte ranges of the escaped values within the log line, in order.
    private let valueRanges: [Range<Int>]
    /// The ellipsis (U+2026) that marks a truncated log value.
    ///
    /// Clients cannot forge it, since an ellipsis that they send is logged with other bytes.
    private let ellipsis: [UInt8]
    /// The field added to a truncated JSON object; empty for template lines.
    private let truncationMarkerField: [UInt8]

    /// Creates a truncator for a template-formatted log line, given the byte ranges of its values.
    init(_ line: [UInt8], valueRanges: [Range<Int>], isJSON: Bool) {
        self.line = line
        self.valueRanges = valueRanges
        self.ellipsis = Array((isJSON ? "\\u2026" : TextSanitizer.ellipsis).utf8)
        self.truncationMarkerField = []
    }

    /// Wraps a compact JSON object, whose string values may be truncated.
    init(object line: [UInt8]) {
        self.line = line
        self.ellipsis = Array("\\u2026".utf8)
        self.truncationMarkerField = Array(",\"shortened\":true".utf8)
        var valueRanges: [Range<Int>] = []
        var offset = 0
        while let quote = line[offset...].firstIndex(of: UInt8(ascii: "\"")) {
            var end = quote + 1
            while end < line.count, line[end] != UInt8(ascii: "\"") {
                end += Self.firstCharacterLength(in: line[end...])
            }
            if quote > 0, line[quote - 1] == UInt8(ascii: ":") { valueRanges.append(quote + 1..<min(end, line.count)) }
            offset = min(end + 1, line.count)
        }
        self.valueRanges = valueRanges
    }

    /// Returns the line truncated to the given number of bytes.
    func truncated(to maxSize: Int) -> [UInt8] {
        let lengths = self.valueRanges.map(\.count)
        let others = self.line.count - lengths.reduce(0, +) + self.truncationMarkerField.count
        let most = LineTruncationBudget.truncationLength(for: lengths, totalBudget: maxSize - others)
        var output: [UInt8] = []
        output.reserveCapacity(maxSize)
        var offset = 0
        for value in self.valueRanges {
            output += self.line[offset..<value.lowerBound]
            output += value.count <= most ? self.line[value] : self.prefix(of: self.line[value], maxSize: most)
            offset = value.upperBound
        }
        output += self.line[offset...]
        if !self.truncationMarkerField.isEmpty {
            output.insert(contentsOf: self.truncationMarkerField, at: output.count - "}\n".utf8.count)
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
            continued = Self.isUTF8Continuation(value[next...]) ? continued + 1 : 0
            if continued == 0 || continued > 3 { end = next }
            next += Self.firstCharacterLength(in: value[next...])
        }
        return value[..<end] + self.ellipsis
    }

    /// The escaped length of the first character in `escapedText`, such as `a`, `\"`, `\x22` or `\u0022`.
    private static func firstCharacterLength(in escapedText: ArraySlice<UInt8>) -> Int {
        guard escapedText.first == UInt8(ascii: "\\") else { return 1 }
        return switch escapedText.dropFirst().first {
        case UInt8(ascii: "x"): 4
        case UInt8(ascii: "u"): 6
        default: 2
        }
    }

    /// Whether the text starts with a UTF-8 continuation byte (`80` to `bf`), or with the escape for one.
    private static func isUTF8Continuation(_ text: ArraySlice<UInt8>) -> Bool {
        let length = self.firstCharacterLength(in: text)
        guard length > 2 else { return text[text.startIndex] & 0xC0 == 0x80 }
        return "89ab".utf8.contains(text[text.startIndex + length - 2])
    }
}

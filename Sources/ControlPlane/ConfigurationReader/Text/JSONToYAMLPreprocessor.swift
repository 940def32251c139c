/// Rewrites the parts of valid JSON that libyaml rejects or misreads, keeping keys and values on their lines.
///
/// These are surrogate escapes, characters that YAML forbids or treats as line breaks, tabs, and a line break before a
/// colon.
struct JSONToYAMLPreprocessor {
    /// The document, in valid UTF-8.
    private let input: [UInt8]
    private var position: Int = 0
    private var output: [UInt8] = []

    /// Returns equivalent YAML, or nil if the text contains anything but JSON tokens.
    static func convertToYAML(_ json: String) -> String? {
        let first = json.unicodeScalars.first { $0 > " " }
        guard first == "[" || first == "{" else { return nil }
        var adapter = Self(json)
        return adapter.copyTokens() ? String(decoding: adapter.output, as: UTF8.self) : nil
    }

    private init(_ json: String) { self.input = Array(json.utf8) }

    private mutating func copyTokens() -> Bool {
        var whitespace: [UInt8] = []
        var previous: Unicode.Scalar = "["
        while let scalar = self.takeScalar() {
            if scalar == " " || scalar == "\t" || scalar == "\r" || scalar == "\n" {
                whitespace.append(UInt8(ascii: scalar == "\t" ? " " : scalar))
                continue
            }
            if !whitespace.isEmpty, scalar != ":" || previous != "\"" {
                self.output += whitespace
                whitespace.removeAll(keepingCapacity: true)
            }
            self.append(scalar)
            switch scalar {
            case "\"":
                guard previous == "[" || previous == "{" || previous == "," || previous == ":", self.copyString()
                else { return false }
            case "[", "]", "{", "}", ",", ":", "0"..."9": break
            default: if !"+-.Etruefalsenull".unicodeScalars.contains(scalar) { return false }
            }
            previous = scalar
        }
        self.output += whitespace
        return true
    }

    /// Copies a string up to and including its closing quote.
    private mutating func copyString() -> Bool {
        while true {
            if self.copySurrogateEscapeIfPresent() { continue }
            guard let scalar = self.takeScalar(), scalar >= " " else { return false }
            switch scalar.value {
            case 0x7F...0x9F, 0x2028, 0x2029, 0xFFFE, 0xFFFF: self.appendEscape(forCodePoint: scalar.value)
            default: self.append(scalar)
            }
            if scalar == "\"" { return true }
            if scalar == "\\", let escaped = self.takeScalar() { self.append(escaped) }
        }
    }

    /// Copies an escaped surrogate pair as one escape, and an unpaired surrogate as the replacement character.
    private mutating func copySurrogateEscapeIfPresent() -> Bool {
        guard let high = self.consumeUnicodeEscape(in: 0xD800...0xDFFF) else { return false }
        if high < 0xDC00, let low = self.consumeUnicodeEscape(in: 0xDC00...0xDFFF) {
            self.appendEscape(forCodePoint: 0x10000 + ((high - 0xD800) << 10) + (low - 0xDC00))
        } else {
            self.appendEscape(forCodePoint: 0xFFFD)
        }
        return true
    }

    private mutating func consumeUnicodeEscape(in range: ClosedRange<UInt32>) -> UInt32? {
        let start: Int = self.position
        guard start + 6 <= self.input.count, self.input[start] == UInt8(ascii: "\\"),
            self.input[start + 1] == UInt8(ascii: "u"),
            let value = UInt32(String(decoding: self.input[(start + 2)..<(start + 6)], as: UTF8.self), radix: 16),
            range.contains(value)
        else { return nil }
        self.position += 6
        return value
    }

    private mutating func takeScalar() -> Unicode.Scalar? {
        guard self.position < self.input.count else { return nil }
        let first: UInt8 = self.input[self.position]
        let range: Range<Int> = self.position..<(self.position + max(1, (~first).leadingZeroBitCount))
        self.position = range.upperBound
        if first < 0x80 { return Unicode.Scalar(first) }
        return String(decoding: self.input[range], as: UTF8.self).unicodeScalars.first
    }

    private mutating func append(_ scalar: Unicode.Scalar) {
        if scalar.isASCII { self.output.append(UInt8(ascii: scalar)) } else { self.output += scalar.utf8 }
    }

    private mutating func appendEscape(forCodePoint value: UInt32) {
        let digits = String(value, radix: 16)
        self.output += "\\U\(String(repeating: "0", count: 8 - digits.count))\(digits)".utf8
    }
}

/// Rewrites the parts of valid JSON that libyaml rejects or misreads, keeping keys and values on their lines.
///
/// These are surrogate escapes, characters that YAML forbids or treats as line breaks, tabs, and a line break before a
/// colon.
struct JSONToYAMLPreprocessor {
    private var remainingInput: Substring.UnicodeScalarView
    /// Not a `UnicodeScalarView`, whose `+=` copies all of its contents.
    private var output: String = ""

    /// Returns equivalent YAML, or nil if the text contains anything but JSON tokens.
    static func convertToYAML(_ json: String) -> String? {
        let first = json.unicodeScalars.first { $0 > " " }
        guard first == "[" || first == "{" else { return nil }
        var adapter = Self(remainingInput: json[...].unicodeScalars)
        return adapter.copyTokens() ? adapter.output : nil
    }

    private mutating func copyTokens() -> Bool {
        var whitespace: String = ""
        var previous: Unicode.Scalar = "["
        while let scalar = self.remainingInput.popFirst() {
            if " \t\r\n".unicodeScalars.contains(scalar) {
                whitespace.unicodeScalars.append(scalar == "\t" ? " " : scalar)
                continue
            }
            if scalar != ":" || previous != "\"" {
                self.output += whitespace
                whitespace.removeAll()
            }
            self.output.unicodeScalars.append(scalar)
            if scalar == "\"" {
                guard "[{,:".unicodeScalars.contains(previous), self.copyString() else { return false }
            } else if !"[]{},:0123456789+-.Etruefalsenull".unicodeScalars.contains(scalar) {
                return false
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
            guard let scalar = self.remainingInput.popFirst(), scalar >= " " else { return false }
            switch scalar.value {
            case 0x7F...0x9F, 0x2028, 0x2029, 0xFFFE, 0xFFFF: self.appendEscape(forCodePoint: scalar.value)
            default: self.output.unicodeScalars.append(scalar)
            }
            if scalar == "\"" { return true }
            if scalar == "\\", let escaped = self.remainingInput.popFirst() {
                self.output.unicodeScalars.append(escaped)
            }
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
        guard self.remainingInput.starts(with: "\\u".unicodeScalars),
            let value = UInt32(Substring(self.remainingInput.dropFirst(2).prefix(4)), radix: 16), range.contains(value)
        else { return nil }
        self.remainingInput = self.remainingInput.dropFirst(6)
        return value
    }

    private mutating func appendEscape(forCodePoint value: UInt32) {
        let digits = String(value, radix: 16)
        self.output += "\\U\(String(repeating: "0", count: 8 - digits.count))\(digits)"
    }
}

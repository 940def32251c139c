/// Extracts the literal prefix that every match of a regex must start with.
///
/// Comparing the prefix first skips most regexes in a long list.
package enum RegexLiteralPrefix {
    /// Returns the literal bytes that every match of `pattern` starts with; may be empty.
    ///
    /// `isUnanchored` means the regex may match anywhere in a value.
    package static func extract(from pattern: String, isUnanchored: Bool) -> [UInt8] {
        let pattern = Array(pattern.utf8)
        let isAnchored = pattern.first == UInt8(ascii: "^")
        // An unanchored regex, or one with `|`, has no guaranteed literal prefix. Inline options such as (?i) are
        // harmless, since they affect only what follows and the prefix ends at their `(`.
        guard isAnchored || !isUnanchored, !pattern.contains(UInt8(ascii: "|")) else { return [] }
        var bytes: [UInt8] = []
        var index = isAnchored ? 1 : 0
        while index < pattern.count {
            var byte = pattern[index]
            if byte == UInt8(ascii: "\\"), index + 1 < pattern.count, self.isPunctuation(pattern[index + 1]) {
                index += 1
                byte = pattern[index]
            } else if self.metacharacters.contains(byte) {
                // The literal prefix ends at this metacharacter. Drop its last byte too, since a quantifier may make
                // that optional, as in `ab?` or `ab(?#comment)?`.
                _ = bytes.popLast()
                break
            }
            bytes.append(byte)
            index += 1
        }
        return bytes
    }

    /// The characters that are special outside a character class.
    private static let metacharacters = Array("\\^$.[()?*+{".utf8)

    /// Whether escaping the byte with a backslash makes it a literal.
    private static func isPunctuation(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x21...0x2F, 0x3A...0x40, 0x5B...0x60, 0x7B...0x7E: true
        default: false
        }
    }
}

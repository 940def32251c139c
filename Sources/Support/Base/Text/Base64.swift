/// Base64 (RFC 4648) with strict decoding, which accepts only the canonical encoding.
package enum Base64 {
    package enum Form: Sendable {
        /// The standard Base64 alphabet, with `=` padding (RFC 4648 section 4).
        case padded
        /// Base64url (RFC 4648 section 5): uses `-` and `_` and no padding, for URLs, cookies and tokens.
        case url
    }

    private static let standardAlphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
    private static let urlAlphabet = Array(standardAlphabet.dropLast(2)) + Array("-_".utf8)
    private static let padding = UInt8(ascii: "=")

    package static func encode(_ bytes: [UInt8], as form: Form = .padded) -> [UInt8] {
        let digits = form == .url ? self.urlAlphabet : self.standardAlphabet
        var text: [UInt8] = []
        text.reserveCapacity((bytes.count + 2) / 3 * 4)
        var (bits, count) = (UInt32(0), UInt32(0))
        for byte in bytes {
            bits = bits << 8 | UInt32(byte)
            count += 8
            while count >= 6 {
                count -= 6
                text.append(digits[Int(bits >> count & 63)])
            }
        }
        if count > 0 { text.append(digits[Int(bits << (6 - count) & 63)]) }
        while form == .padded, !text.count.isMultiple(of: 4) { text.append(self.padding) }
        return text
    }

    package static func encodedString(of bytes: [UInt8], as form: Form = .padded) -> String {
        String(decoding: self.encode(bytes, as: form), as: UTF8.self)
    }

    /// Decodes strictly; nil for an invalid character, wrong padding or nonzero trailing bits.
    package static func decode(_ text: [UInt8], as form: Form = .padded) -> [UInt8]? {
        text.withUnsafeBytes { self.decode($0, as: form) }
    }

    /// Decodes Base64 text from a raw buffer; nil if it is invalid.
    package static func decode(_ text: UnsafeRawBufferPointer, as form: Form = .padded) -> [UInt8]? {
        guard form == .padded else { return self.decodeDigits(text, as: form) }
        guard text.count.isMultiple(of: 4) else { return nil }
        let padding = text.suffix(2).reversed().prefix { $0 == self.padding }.count
        return self.decodeDigits(UnsafeRawBufferPointer(rebasing: text.dropLast(padding)), as: form)
    }

    /// Decodes a file that holds only a key, ignoring whitespace; nil if the key is invalid or empty.
    package static func decodeKey(inFile contents: [UInt8]) -> [UInt8]? {
        guard let characters = TextFile(contents)?.lines.joined().filter({ $0 > UInt8(ascii: " ") }),
            let key = decodeLenient(characters), !key.isEmpty
        else { return nil }
        return key
    }

    /// Decodes either alphabet, with or without padding, for pasted keys.
    package static func decodeLenient(_ text: [UInt8]) -> [UInt8]? {
        let digits = text.prefix { $0 != self.padding }.map { (digit: UInt8) -> UInt8 in
            switch digit {
            case UInt8(ascii: "+"): UInt8(ascii: "-")
            case UInt8(ascii: "/"): UInt8(ascii: "_")
            default: digit
            }
        }
        return self.decode(digits, as: .url)
    }

    package static func isInURLAlphabet(_ byte: UInt8) -> Bool { self.digitValue(of: byte, as: .url) != nil }

    private static func decodeDigits(_ text: UnsafeRawBufferPointer, as form: Form) -> [UInt8]? {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.count * 3 / 4)
        var (bits, count) = (UInt32(0), UInt32(0))
        for character in text {
            guard let value = self.digitValue(of: character, as: form) else { return nil }
            bits = bits << 6 | value
            count += 6
            if count >= 8 {
                count -= 8
                bytes.append(UInt8(truncatingIfNeeded: bits >> count))
                bits &= (1 << count) - 1
            }
        }
        // Reject nonzero leftover bits, and a lone trailing character, whose six bits cannot encode a byte.
        return bits == 0 && count < 6 ? bytes : nil
    }

    private static func digitValue(of digit: UInt8, as form: Form) -> UInt32? {
        switch digit {
        case UInt8(ascii: "A")...UInt8(ascii: "Z"): UInt32(digit - UInt8(ascii: "A"))
        case UInt8(ascii: "a")...UInt8(ascii: "z"): UInt32(digit - UInt8(ascii: "a")) + 26
        case UInt8(ascii: "0")...UInt8(ascii: "9"): UInt32(digit - UInt8(ascii: "0")) + 52
        case form == .url ? UInt8(ascii: "-") : UInt8(ascii: "+"): 62
        case form == .url ? UInt8(ascii: "_") : UInt8(ascii: "/"): 63
        default: nil
        }
    }
}

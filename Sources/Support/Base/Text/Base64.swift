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
    private static let standardDigitValues: [UInt8] = digitValues(of: standardAlphabet)
    private static let urlDigitValues: [UInt8] = digitValues(of: urlAlphabet)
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

    package static func isInURLAlphabet(_ byte: UInt8) -> Bool { self.urlDigitValues[Int(byte)] < 64 }

    private static func decodeDigits(_ text: UnsafeRawBufferPointer, as form: Form) -> [UInt8]? {
        let values: [UInt8] = form == .url ? self.urlDigitValues : self.standardDigitValues
        var (bits, count, allValues) = (UInt32(0), UInt32(0), UInt8(0))
        let bytes = [UInt8](unsafeUninitializedCapacity: text.count * 3 / 4) { bytes, written in
            for character in text {
                let value: UInt8 = values[Int(character)]
                allValues |= value
                bits = bits &<< 6 | UInt32(value)
                count &+= 6
                guard count >= 8 else { continue }
                count &-= 8
                bytes[written] = UInt8(truncatingIfNeeded: bits &>> count)
                written &+= 1
            }
        }
        // Reject nonzero leftover bits, and a lone trailing character, whose six bits cannot encode a byte.
        return allValues < 64 && bits & ((1 << count) - 1) == 0 && count < 6 ? bytes : nil
    }

    /// Returns the value of each byte as a digit, or 255 if it is not in the alphabet.
    private static func digitValues(of alphabet: [UInt8]) -> [UInt8] {
        var values: [UInt8] = Array(repeating: .max, count: 256)
        for (value, digit) in alphabet.enumerated() { values[Int(digit)] = UInt8(value) }
        return values
    }
}

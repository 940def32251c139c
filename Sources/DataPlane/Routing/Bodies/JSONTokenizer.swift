import HTTPWire

/// Reads the tokens of a JSON document (RFC 8259) in place.
struct JSONTokenizer {
    let bytes: UnsafeRawBufferPointer
    var position = 0

    /// The next byte, or 0 at the end of the input.
    ///
    /// NUL is never valid outside strings.
    var nextByte: UInt8 { self.position < self.bytes.count ? self.bytes[self.position] : 0 }

    mutating func skipWhitespace() {
        while true {
            switch self.nextByte {
            case 0x20, 0x09, 0x0A, 0x0D: self.position += 1
            default: return
            }
        }
    }

    mutating func consume(_ byte: UInt8) -> Bool {
        guard self.nextByte == byte else { return false }
        self.position += 1
        return true
    }

    mutating func parseLiteral() -> Bool {
        for word in ["true", "false", "null"] as [StaticString] {
            let text = UnsafeRawBufferPointer(word)
            if self.bytes[self.position...].starts(with: text) {
                self.position += text.count
                return true
            }
        }
        return false
    }

    /// Parses a JSON number (RFC 8259 section 6) and returns whether it is valid.
    mutating func parseNumber() -> Bool {
        _ = self.consume(UInt8(ascii: "-"))
        let startsWithZero = self.nextByte == UInt8(ascii: "0")
        let whole = self.skipDigits()
        guard whole == 1 || (whole > 1 && !startsWithZero) else { return false }
        if self.consume(UInt8(ascii: ".")), self.skipDigits() == 0 { return false }
        if self.consume(UInt8(ascii: "e")) || self.consume(UInt8(ascii: "E")) {
            if !self.consume(UInt8(ascii: "+")) { _ = self.consume(UInt8(ascii: "-")) }
            return self.skipDigits() > 0
        }
        return true
    }

    private mutating func skipDigits() -> Int {
        let start = self.position
        while (0x30...0x39).contains(self.nextByte) { self.position += 1 }
        return self.position - start
    }

    struct ScannedString {
        /// The raw bytes between the quotes.
        let raw: UnsafeRawBufferPointer
        /// The JSON string with its escapes decoded; nil if it has none or the caller only skips the string.
        let unescaped: [UInt8]?

        /// Calls a closure with the decoded text.
        func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
            self.unescaped?.withUnsafeBytes(body) ?? body(self.raw)
        }
    }

    /// Parses a string; nil if it is invalid.
    mutating func parseString(unescaping: Bool) -> ScannedString? {
        self.position += 1
        let start = self.position
        var text: [UInt8] = []
        // The start of the bytes not yet copied to `text`.
        var rest = start
        while self.skipPlainText() {
            let byte = self.bytes[self.position]
            self.position += 1
            switch byte {
            case UInt8(ascii: "\""):
                let end = self.position - 1
                let hasEscapes = unescaping && rest > start
                if hasEscapes { text += self.bytes[rest..<end] }
                let raw = UnsafeRawBufferPointer(rebasing: self.bytes[start..<end])
                return ScannedString(raw: raw, unescaped: hasEscapes ? text : nil)
            case UInt8(ascii: "\\"):
                let end = self.position - 1
                guard let scalar = self.parseEscape() else { return nil }
                if unescaping {
                    text += self.bytes[rest..<end]
                    text += scalar.utf8
                }
                rest = self.position
            default:
                return nil
            }
        }
        return nil
    }

    /// Moves to the next quote, backslash or control character in a string; false if the input ends first.
    mutating func skipPlainText() -> Bool {
        self.position = self.bytes.baseAddress?.firstJSONStringDelimiter(from: self.position, to: self.bytes.count) ?? 0
        return self.position < self.bytes.count
    }

    /// Parses the escape sequence after a backslash.
    mutating func parseEscape() -> Unicode.Scalar? {
        let byte = self.nextByte
        self.position += 1
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): return Unicode.Scalar(byte)
        case UInt8(ascii: "b"): return "\u{08}"
        case UInt8(ascii: "f"): return "\u{0C}"
        case UInt8(ascii: "n"): return "\n"
        case UInt8(ascii: "r"): return "\r"
        case UInt8(ascii: "t"): return "\t"
        case UInt8(ascii: "u"): return self.parseUnicodeEscape()
        default: return nil
        }
    }

    /// Parses four hex digits or a surrogate pair.
    ///
    /// A lone surrogate is invalid.
    private mutating func parseUnicodeEscape() -> Unicode.Scalar? {
        guard let unit = self.parseHexCodeUnit() else { return nil }
        guard (0xD800..<0xDC00).contains(unit) else { return Unicode.Scalar(unit) }
        guard self.consume(UInt8(ascii: "\\")), self.consume(UInt8(ascii: "u")), let low = self.parseHexCodeUnit(),
            (0xDC00..<0xE000).contains(low)
        else { return nil }
        return Unicode.Scalar(0x10000 + (unit - 0xD800) << 10 + (low - 0xDC00))
    }

    private mutating func parseHexCodeUnit() -> UInt32? {
        var value: UInt32 = 0
        let end: Int = self.position + 4
        while self.position < end {
            guard let digit = URLEncodedFormScanner.hexValue(self.nextByte) else { return nil }
            value = value << 4 | UInt32(digit)
            self.position += 1
        }
        return value
    }
}

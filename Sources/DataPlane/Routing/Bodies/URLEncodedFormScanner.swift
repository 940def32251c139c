import HTTPWire

/// Finds fields in an `application/x-www-form-urlencoded` body.
enum URLEncodedFormScanner {
    enum LookupResult: Equatable {
        case found([UInt8])
        case missing
        /// The field is duplicated or has an invalid percent escape, which parsers handle differently.
        case ambiguous
    }

    /// The number of body bytes scanned between checks of the CPU time budget.
    private static let bytesPerBudgetCheck = 4_096

    /// Looks up the form fields in `names`, and returns one result per name.
    ///
    /// All results are ambiguous if the request's CPU budget runs out.
    static func lookUpFields(
        named names: ByteStringTable,
        in body: UnsafeRawBufferPointer,
        within budget: RuleMatchingCPUBudget
    ) -> [LookupResult] {
        let ambiguous = [LookupResult](repeating: .ambiguous, count: names.count)
        var results = [LookupResult](repeating: .missing, count: names.count)
        var (start, charged) = (0, 0)
        while start <= body.count {
            var end = start
            var separator = -1
            while end < body.count, body[end] != UInt8(ascii: "&") {
                if separator < 0, body[end] == UInt8(ascii: "=") { separator = end }
                end += 1
            }
            let nameEnd = separator < 0 ? end : separator
            let name = UnsafeRawBufferPointer(rebasing: body[start..<nameEnd])
            guard let number = self.withDecoded(name, { names.value(of: $0) }) else { return ambiguous }
            if let number, end > start {
                let value = UnsafeRawBufferPointer(rebasing: body[min(nameEnd + 1, end)..<end])
                if results[number] == .missing, let value = self.withDecoded(value, { Array($0) }) {
                    results[number] = .found(value)
                } else {
                    results[number] = .ambiguous
                }
            }
            start = end + 1
            if start - charged >= self.bytesPerBudgetCheck {
                guard budget.tryChargeSteps(start - charged) else { return ambiguous }
                charged = start
            }
        }
        return results
    }

    /// Calls `body` with the form-decoded bytes.
    ///
    /// Returns nil for an invalid escape.
    private static func withDecoded<Result>(
        _ text: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        guard QueryEncoding.hasEscapes(text) else { return body(text) }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.count)
        var index = 0
        while index < text.count {
            switch text[index] {
            case UInt8(ascii: "+"):
                bytes.append(0x20)
            case UInt8(ascii: "%"):
                guard index + 2 < text.count, let high = self.hexValue(text[index + 1]),
                    let low = self.hexValue(text[index + 2])
                else { return nil }
                bytes.append(high << 4 | low)
                index += 2
            case let byte:
                bytes.append(byte)
            }
            index += 1
        }
        return bytes.withUnsafeBytes(body)
    }

    /// The value of a hexadecimal digit.
    static func hexValue(_ byte: UInt8) -> UInt8? {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): byte - UInt8(ascii: "0")
        case UInt8(ascii: "a")...UInt8(ascii: "f"): byte - UInt8(ascii: "a") + 10
        case UInt8(ascii: "A")...UInt8(ascii: "F"): byte - UInt8(ascii: "A") + 10
        default: nil
        }
    }

    /// Whether the request's Content-Type is a URL-encoded form, ignoring parameters.
    static func hasFormContentType(_ parser: HeadParser, _ headBytes: UnsafeRawBufferPointer) -> Bool {
        let name: StaticString = "content-type"
        let type: StaticString = "application/x-www-form-urlencoded"
        let lower = UnsafeRawBufferPointer(name)
        guard let value = RequestValueLookup.header(lower, parser: parser, bytes: headBytes) else { return false }
        var end = value.firstIndex(of: UInt8(ascii: ";")) ?? value.count
        while end > 0, value[end - 1] == 0x20 || value[end - 1] == 0x09 { end -= 1 }
        let wanted = UnsafeRawBufferPointer(type)
        return ASCII.equals(UnsafeRawBufferPointer(rebasing: value[..<end]), lowercase: wanted)
    }
}

import HTTPWire

/// Finds fields in an `application/x-www-form-urlencoded` body, which may arrive in chunks.
struct URLEncodedFormScanner {
    enum LookupResult: Equatable {
        case found([UInt8])
        case missing
        /// The field is duplicated or has an invalid percent escape, which parsers handle differently.
        case ambiguous
    }

    private let names: ByteStringTable
    private var isInValue: Bool = false
    /// The index of the current field, or nil if it is not looked up.
    private var field: Int?
    private var token: CapturedBodyValue = CapturedBodyValue()
    /// The hexadecimal digits that the current escape still needs, and its value so far.
    private var escape: (missingDigits: Int, value: UInt8) = (0, 0)
    private var hasInvalidEscape: Bool = false
    private var resultBytes: Int = 0
    /// Whether a name has an invalid escape, which makes all fields ambiguous.
    private(set) var hasFailed: Bool = false
    /// The values found so far, by field index; further input can change one only to `ambiguous`.
    private(set) var results: [LookupResult]

    init(_ names: ByteStringTable) {
        self.names = names
        self.results = [LookupResult](repeating: .missing, count: names.count)
    }

    var capturedBytes: Int { self.resultBytes + self.token.count }

    /// Looks up the form fields in `names` in a whole body, and returns one result per name.
    ///
    /// All results are ambiguous if the request's CPU budget runs out.
    static func lookUpFields(
        named names: ByteStringTable,
        in body: UnsafeRawBufferPointer,
        within budget: RuleMatchingCPUBudget
    ) -> [LookupResult] {
        var scanner = URLEncodedFormScanner(names)
        if !budget.scan(body, { scanner.scan($0) }) { scanner.hasFailed = true }
        scanner.finish()
        return scanner.results
    }

    mutating func scan(_ bytes: UnsafeRawBufferPointer) {
        for byte in bytes {
            if byte == UInt8(ascii: "&") {
                self.endField()
            } else if !self.isInValue, byte == UInt8(ascii: "=") {
                self.endName()
            } else if !self.isInValue || self.field != nil {
                self.decode(byte)
            }
        }
    }

    /// Ends the body, which makes the results final.
    mutating func finish() {
        self.endField()
        if self.hasFailed { self.results = [LookupResult](repeating: .ambiguous, count: self.names.count) }
    }

    private mutating func decode(_ byte: UInt8) {
        if self.escape.missingDigits > 0 {
            let digit: UInt8? = Self.hexValue(byte)
            self.escape = (self.escape.missingDigits - 1, self.escape.value << 4 | (digit ?? 0))
            if digit == nil { self.hasInvalidEscape = true }
            if self.escape.missingDigits == 0 { self.token.append(self.escape.value) }
        } else if byte == UInt8(ascii: "%") {
            self.escape = (2, 0)
        } else {
            self.token.append(byte == UInt8(ascii: "+") ? 0x20 : byte)
        }
    }

    private var isTokenValid: Bool { !self.hasInvalidEscape && self.escape.missingDigits == 0 }

    private mutating func endName() {
        if !self.isTokenValid { self.hasFailed = true }
        self.field = self.token.bytes.withUnsafeBytes { self.names.value(of: $0) }
        self.beginToken(isValue: true)
    }

    private mutating func endField() {
        if !self.isInValue {
            guard self.token.count > 0 || !self.isTokenValid else { return }
            self.endName()
        }
        if let field = self.field {
            let isClear: Bool = self.results[field] == .missing && self.isTokenValid
            self.results[field] = isClear ? .found(self.token.bytes) : .ambiguous
            if isClear { self.resultBytes += self.token.count }
        }
        self.beginToken(isValue: false)
    }

    private mutating func beginToken(isValue: Bool) {
        (self.isInValue, self.escape, self.hasInvalidEscape) = (isValue, (0, 0), false)
        self.token.clear()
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

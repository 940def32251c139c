// Parses the `send` and `expect` payloads of TCP and UDP health checks.

import ApusConfiguration

extension HealthCheck {
    /// The allowed size of `send` and `expect` in bytes, small enough to avoid IP fragmentation.
    private static let payloadSizeRange = 1...1_024

    /// Parses text, or `{hex: DIGITS}` for binary data.
    static func readPayload(_ field: ConfigurationValue) -> [UInt8]? {
        let bytes: [UInt8]?
        if case .mapping = field.value {
            bytes = ConfigurationSection(field, PoolKeys.payload)?
                .requiredField("hex", hintIfMissing: "such as \"0a 1b\"").flatMap(readHex)
        } else {
            bytes = field.secretText(expecting: "text, or {hex: DIGITS}").map { Array($0.utf8) }
        }
        guard let bytes else { return nil }
        guard payloadSizeRange.contains(bytes.count) else {
            field.reportError("must be 1 to \(payloadSizeRange.upperBound) bytes long, got \(bytes.count)")
            return nil
        }
        return bytes
    }

    private static func readHex(_ field: ConfigurationValue) -> [UInt8]? {
        let expected = "pairs of hexadecimal digits such as \"0a 1b\""
        guard let text = field.text(expecting: expected) else { return nil }
        let digits = text.utf8.filter { $0 != UInt8(ascii: " ") }.map { Character(UnicodeScalar($0)).hexDigitValue }
        guard digits.count.isMultiple(of: 2), digits.allSatisfy({ $0 != nil }) else {
            field.reportExpected(expected)
            return nil
        }
        let values = digits.compactMap { $0 }
        return stride(from: 0, to: values.count, by: 2).map { UInt8(values[$0] << 4 | values[$0 + 1]) }
    }
}

import Base

/// Percent-encodes and decodes names in admin API paths.
enum AdminPathSegment {
    /// The error for a path with invalid percent-encoding.
    static let decodingError = AdminCommandBodyCodec.ParseError(
        message: "the path must be UTF-8, percent-encoded (%25 for %)"
    )

    /// Percent-encodes everything except letters, digits and `-._~`.
    static func encoded(_ name: String) -> String { PercentEncoding.encodeURLComponent(name.utf8) }

    /// Decodes a name, or returns nil if it is not percent-encoded UTF-8.
    static func decoded(_ text: Substring) -> String? {
        var bytes: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            let digits = rest.prefix(2).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
            guard digits.count == 2 else { return nil }
            bytes.append(UInt8(digits[0] * 16 + digits[1]))
            rest = rest.dropFirst(2)
        }
        return String(validating: bytes, as: UTF8.self)
    }
}

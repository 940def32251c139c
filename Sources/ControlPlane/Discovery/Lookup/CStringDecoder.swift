/// Converts NUL-terminated C character arrays to strings.
enum CStringDecoder {
    /// Decodes the characters before the first NUL.
    static func string(_ text: [CChar]) -> String {
        String(decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    }
}

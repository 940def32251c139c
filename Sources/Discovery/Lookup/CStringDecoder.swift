/// Converts text that C functions wrote into an array.
enum CStringDecoder {
    /// The text before the first zero byte.
    static func string(_ text: [CChar]) -> String {
        String(decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    }
}

extension StringProtocol {
    /// Splits at an ASCII character, and keeps empty components.
    ///
    /// Swift's `split` misses a separator that is part of a longer `Character`, such as the LF of CRLF or a slash before a combining
    /// mark.
    package func components(separatedByASCII separator: Unicode.Scalar) -> [String] {
        utf8.split(separator: UInt8(ascii: separator), omittingEmptySubsequences: false).map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}

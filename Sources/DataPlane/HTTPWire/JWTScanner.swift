/// Finds JSON Web Tokens in a URL, by the shape of their compact form (RFC 7519 section 3).
enum JWTScanner {
    /// The start of a JSON object in base64url.
    private static let prefix: String = "eyJ"
    /// The length that distinguishes a signature from a file extension.
    private static let minSignatureLength: Int = 16

    /// Returns the first token at or after `start`.
    ///
    /// If the text is truncated, the start of a token at its end counts too.
    static func firstToken(in text: UnsafeRawBufferPointer, from start: Int, isTruncated: Bool) -> Range<Int>? {
        var position: Int = start
        while let mark = text[position...].firstIndex(of: UInt8(ascii: "J")) {
            position = mark + 1
            let first: Int = mark - 2
            guard first >= start, text[first...].starts(with: Self.prefix.utf8), Self.beginsWord(at: first, in: text)
            else { continue }
            position = text[mark...].firstIndex { !Self.isAlphanumeric($0) && !"-_.".utf8.contains($0) } ?? text.count
            if isTruncated && position == text.count || Self.isToken(text[first..<position]) { return first..<position }
        }
        return nil
    }

    private static func isToken(_ word: Slice<UnsafeRawBufferPointer>) -> Bool {
        let parts: [Slice<UnsafeRawBufferPointer>] = word.split(
            separator: UInt8(ascii: "."),
            maxSplits: 3,
            omittingEmptySubsequences: false
        )
        return parts.count >= 3 && (parts[2].count >= Self.minSignatureLength || parts[1].starts(with: "ey".utf8))
    }

    /// Whether a delimiter or a percent escape, such as `%2F` or `%252F`, precedes the position.
    private static func beginsWord(at position: Int, in text: UnsafeRawBufferPointer) -> Bool {
        position == 0 || !Self.isAlphanumeric(text[position - 1])
            || [3, 5, 7].contains { position >= $0 && text[position - $0] == Octet.percent }
    }

    private static func isAlphanumeric(_ byte: UInt8) -> Bool {
        (byte | 0x20) &- UInt8(ascii: "a") < 26 || byte &- UInt8(ascii: "0") < 10
    }
}

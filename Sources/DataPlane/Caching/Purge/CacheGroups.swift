/// Parses the tags in `Cache-Groups` and `Cache-Group-Invalidation` (RFC 9875).
package enum CacheGroups {
    /// The most tags in one header.
    package static let maxCount = 1024
    /// The longest tag, in bytes.
    package static let maxLength = 1024

    /// Parses a list of strings (RFC 9651), and ignores their parameters.
    ///
    /// - Returns: The tags, or nil if the value is malformed or exceeds a limit.
    package static func parse(_ value: String) -> [String]? {
        var rest = Array(value.utf8).drop(while: isSpace)
        var tags: [String] = []
        while !rest.isEmpty {
            guard tags.isEmpty || rest.popFirst() == comma else { return nil }
            rest = rest.drop(while: isSpace)
            guard tags.count < maxCount, let tag = readString(&rest), isValid(tag), skipParameters(&rest) else {
                return nil
            }
            tags.append(tag)
            rest = rest.drop(while: isSpace)
        }
        return tags
    }

    /// Whether a response can have this tag.
    package static func isValid(_ tag: String) -> Bool {
        tag.utf8.count <= maxLength && tag.utf8.allSatisfy { $0 >= 0x20 && $0 < 0x7F }
    }

    private static let quote = UInt8(ascii: "\"")
    private static let comma = UInt8(ascii: ",")
    private static let backslash = UInt8(ascii: "\\")

    private static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }

    private static func readString(_ rest: inout ArraySlice<UInt8>) -> String? {
        guard rest.popFirst() == quote else { return nil }
        var bytes: [UInt8] = []
        while var byte = rest.popFirst() {
            if byte == quote { return String(decoding: bytes, as: UTF8.self) }
            if byte == backslash {
                guard let escaped = rest.popFirst(), escaped == quote || escaped == backslash else { return nil }
                byte = escaped
            }
            bytes.append(byte)
        }
        return nil
    }

    /// Skips parameters such as `;a=1;b="x"`, and returns whether they were well formed.
    private static func skipParameters(_ rest: inout ArraySlice<UInt8>) -> Bool {
        let semicolon = UInt8(ascii: ";")
        while rest.first == semicolon {
            rest = rest.dropFirst().drop(while: isSpace)
            let unquoted = rest.prefix { $0 != quote && $0 != comma && $0 != semicolon && !isSpace($0) }
            rest = rest.dropFirst(unquoted.count)
            guard !unquoted.isEmpty, rest.first != quote || readString(&rest) != nil else { return false }
        }
        return true
    }
}

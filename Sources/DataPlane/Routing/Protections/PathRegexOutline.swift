import HTTPWire

/// The literal parts of a `path_regex`, and its form that ignores case.
struct PathRegexOutline {
    /// The ASCII bytes with which every match starts, apart from their case.
    private(set) var start: [UInt8] = []
    /// The lowercase words that may come before a slash, such as `admin` in `/admin/.*`.
    private(set) var directoryNames: Set<[UInt8]> = []
    /// The pattern without regard to case, except in classes such as `[A-Z]`, which ask for uppercase letters.
    private(set) var caselessPattern: String = ""
    /// Whether the pattern has a negative lookaround, by which it exempts some paths.
    let hasExclusions: Bool

    init(_ pattern: String) {
        self.hasExclusions = pattern.contains("(?!") || pattern.contains("(?<!")
        var rest: ArraySlice<UInt8> = Array(pattern.utf8)[...]
        self.start = Self.literalStart(of: rest)
        var caseless: [UInt8] = Array("(?i)".utf8)
        var (words, depth): ([[UInt8]], Int) = ([[]], 0)
        while !rest.isEmpty {
            let token: ArraySlice<UInt8> = Self.removeToken(from: &rest)
            let asksForCase: Bool =
                token.first == UInt8(ascii: "[")
                && (token.contains(where: \.isUppercaseLetter) || Self.text(token).contains("[:upper:]"))
            caseless += asksForCase ? Array("(?-i:".utf8) + token + ")".utf8 : Array(token)
            if token.count == 1, let byte = token.first, byte.isLetterOrDigit {
                words[words.count - 1].append(ASCII.lowercased(byte))
                continue
            }
            words.append([])
            switch Self.text(token) {
            case "(": depth += 1
            case ")": depth -= 1
            case "|" where depth <= 0: self.start = []
            case "/", "\\/":
                self.directoryNames.formUnion(words.filter { !$0.isEmpty })
                words = [[]]
            default: break
            }
        }
        self.caselessPattern = Self.text(caseless[...])
    }

    private static func literalStart(of pattern: ArraySlice<UInt8>) -> [UInt8] {
        var rest: ArraySlice<UInt8> = pattern
        for prefix in ["(?i)", "^"] where rest.starts(with: prefix.utf8) { rest = rest.dropFirst(prefix.utf8.count) }
        // Quoted text and comments could hide a quantifier or an alternative.
        guard !["\\Q", "(?#", "(?x"].contains(where: Self.text(rest).contains) else { return [] }
        var start: [UInt8] = []
        while !rest.isEmpty {
            let token: ArraySlice<UInt8> = Self.removeToken(from: &rest)
            guard let byte = token.last, byte < 0x80, token.first != UInt8(ascii: "["),
                token.count == 1 ? !"^$.()|?*+{".utf8.contains(byte) : !byte.isLetterOrDigit,
                rest.first.map("?*{".utf8.contains) != true
            else { break }
            start.append(byte)
        }
        return start
    }

    /// Removes one byte, escape sequence or character class.
    private static func removeToken(from rest: inout ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        var end: Int = rest.startIndex + (rest.first == UInt8(ascii: "\\") ? 2 : 1)
        if rest.first == UInt8(ascii: "[") {
            for byte in "^]".utf8 where rest[end...].first == byte { end += 1 }
            while end < rest.endIndex, rest[end] != UInt8(ascii: "]") {
                if rest[end...].starts(with: "[:".utf8), let close = rest[end...].firstIndex(of: UInt8(ascii: "]")) {
                    end = close
                }
                end += rest[end] == UInt8(ascii: "\\") ? 2 : 1
            }
            end += 1
        }
        let token: ArraySlice<UInt8> = rest.prefix(end - rest.startIndex)
        rest = rest.dropFirst(token.count)
        return token
    }

    private static func text(_ bytes: ArraySlice<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }
}

extension UInt8 {
    var isUppercaseLetter: Bool { self &- Self(ascii: "A") < 26 }
    var isLetterOrDigit: Bool { (self | 0x20) &- Self(ascii: "a") < 26 || self &- Self(ascii: "0") < 10 }
}

import Base

/// The positions of the keys and values in a JSON document, in their order.
///
/// Only the structure is checked; ``JSONReader`` checks a scalar when it is read. Trailing commas are accepted.
struct JSONIndex {
    struct Token {
        /// The range of the token's bytes, including any quotes or brackets.
        var start: Int32
        var end: Int32 = 0
        /// The index of the token that follows this one and its contents.
        var next: Int32 = 0
        /// Whether a string is ASCII without escapes, or an object has only a few keys, which are such strings.
        var isPlain: Bool = true
    }

    private static let maxPlainObjectKeys: Int = 32

    let bytes: [UInt8]
    private(set) var tokens: [Token] = []
    private var offset: Int = 0

    /// Returns nil unless the bytes are one value, nested at most ``JSONLimits/maxNestingDepth`` deep.
    init?(_ bytes: [UInt8]) {
        guard bytes.count < Int32.max else { return nil }
        self.bytes = bytes
        // Reports have about seven bytes for each token.
        tokens.reserveCapacity(bytes.count / 6)
        guard addValue(depth: 0), skipWhitespace() == nil else { return nil }
    }

    private mutating func addValue(depth: Int) -> Bool {
        guard let first = skipWhitespace() else { return false }
        let (index, start): (Int, Int) = (tokens.count, offset)
        tokens.append(Token(start: Int32(start)))
        switch first {
        case UInt8(ascii: "\""):
            guard skipString(at: index) else { return false }
        case UInt8(ascii: "{"), UInt8(ascii: "["):
            guard depth < JSONLimits.maxNestingDepth,
                addContents(of: index, isObject: first == UInt8(ascii: "{"), depth: depth + 1)
            else { return false }
        default:
            while offset < bytes.count, Self.isInLiteral(bytes[offset]) { offset += 1 }
        }
        (tokens[index].end, tokens[index].next) = (Int32(offset), Int32(tokens.count))
        return offset > start
    }

    private mutating func addContents(of index: Int, isObject: Bool, depth: Int) -> Bool {
        offset += 1
        var (count, allowsMore): (Int, Bool) = (0, true)
        while !consume(isObject ? UInt8(ascii: "}") : UInt8(ascii: "]")) {
            guard allowsMore else { return false }
            if isObject {
                guard skipWhitespace() == UInt8(ascii: "\""), addValue(depth: depth), consume(UInt8(ascii: ":"))
                else { return false }
                count += 1
                if count > Self.maxPlainObjectKeys || !tokens[tokens.count - 1].isPlain {
                    tokens[index].isPlain = false
                }
            }
            guard addValue(depth: depth) else { return false }
            allowsMore = consume(UInt8(ascii: ","))
        }
        return true
    }

    private mutating func skipString(at index: Int) -> Bool {
        var (end, isPlain): (Int, Bool) = (offset + 1, true)
        while end < bytes.count, bytes[end] != UInt8(ascii: "\"") {
            let isEscape: Bool = bytes[end] == UInt8(ascii: "\\")
            if isEscape || !(0x20..<0x80).contains(bytes[end]) { isPlain = false }
            end += isEscape ? 2 : 1
        }
        (offset, tokens[index].isPlain) = (end + 1, isPlain)
        return end < bytes.count
    }

    /// Whether a byte may be part of a number, `true`, `false` or `null`.
    private static func isInLiteral(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "0"..."9", "a"..."z", "-", "+", ".", "E": true
        default: false
        }
    }

    private mutating func consume(_ byte: UInt8) -> Bool {
        guard skipWhitespace() == byte else { return false }
        offset += 1
        return true
    }

    /// Returns the next other byte, or nil at the end.
    private mutating func skipWhitespace() -> UInt8? {
        while offset < bytes.count {
            let byte: UInt8 = bytes[offset]
            guard byte == 0x20 || byte == 0x0A || byte == 0x0D || byte == 0x09 else { return byte }
            offset += 1
        }
        return nil
    }
}

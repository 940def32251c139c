/// Parses JSON (RFC 8259) into a ``JSONValue``.
///
/// Foundation's `JSONDecoder` does not expose the digits of a number. Like that decoder, this parser accepts trailing
/// commas, and uses the first of duplicate keys.
struct JSONValueParser {
    private var remaining: ArraySlice<UInt8>

    init(_ bytes: [UInt8]) { remaining = bytes[...] }

    mutating func parseDocument() -> JSONValue? {
        let value = parseValue(depth: 0)
        skipWhitespace()
        return remaining.isEmpty ? value : nil
    }

    private mutating func parseValue(depth: Int) -> JSONValue? {
        if consumeToken("\"") { return parseString().map(JSONValue.string) }
        if consume("{") { return depth < JSONLimits.maxNestingDepth ? parseObject(depth: depth + 1) : nil }
        if consume("[") { return depth < JSONLimits.maxNestingDepth ? parseList(depth: depth + 1) : nil }
        if consume("true") { return .bool(true) }
        if consume("false") { return .bool(false) }
        return consume("null") ? .null : parseNumber()
    }

    private mutating func parseObject(depth: Int) -> JSONValue? {
        var members: [String: JSONValue] = [:]
        var allowsMore = true
        while !consumeToken("}") {
            guard allowsMore, consume("\""), let key = parseString(), consumeToken(":"),
                let value = parseValue(depth: depth)
            else { return nil }
            if members[key] == nil { members[key] = value }
            allowsMore = consumeToken(",")
        }
        return .object(members)
    }

    private mutating func parseList(depth: Int) -> JSONValue? {
        var values: [JSONValue] = []
        var allowsMore = true
        while !consumeToken("]") {
            guard allowsMore, let value = parseValue(depth: depth) else { return nil }
            values.append(value)
            allowsMore = consumeToken(",")
        }
        return .list(values)
    }

    private mutating func parseNumber() -> JSONValue? {
        let start = remaining
        _ = consume("-")
        guard consume("0") || consumeDigits() else { return nil }
        if consume("."), !consumeDigits() { return nil }
        if consume("e") || consume("E") {
            _ = consume("+") || consume("-")
            guard consumeDigits() else { return nil }
        }
        let literal = String(decoding: start.dropLast(remaining.count), as: UTF8.self)
        return Double(literal)?.isFinite == true ? .number(literal) : nil
    }

    /// Parses a string whose opening quote has been consumed.
    private mutating func parseString() -> String? {
        var bytes: [UInt8] = []
        while true {
            let plain = remaining.prefix { $0 >= 0x20 && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }
            bytes += plain
            remaining = remaining[plain.endIndex...]
            switch remaining.popFirst() {
            case UInt8(ascii: "\""): return String(validating: bytes, as: UTF8.self)
            case UInt8(ascii: "\\"):
                guard let scalar = parseEscape() else { return nil }
                bytes += scalar.utf8
            default: return nil
            }
        }
    }

    private mutating func parseEscape() -> Unicode.Scalar? {
        guard let byte = remaining.popFirst() else { return nil }
        switch Unicode.Scalar(byte) {
        case "\"", "\\", "/": return Unicode.Scalar(byte)
        case "b": return "\u{8}"
        case "f": return "\u{C}"
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "u":
            guard let first = parseCodeUnit() else { return nil }
            guard (0xD800..<0xDC00).contains(first) else { return Unicode.Scalar(first) }
            guard consume("\\u"), let second = parseCodeUnit(), (0xDC00..<0xE000).contains(second) else { return nil }
            let offset: Int = (first - 0xD800) << 10 | (second - 0xDC00)
            return Unicode.Scalar(0x10000 + offset)
        default: return nil
        }
    }

    /// Parses the four hexadecimal digits of a UTF-16 code unit.
    private mutating func parseCodeUnit() -> Int? {
        var unit = 0
        for _ in 0..<4 {
            guard let byte = remaining.popFirst(), let digit = Character(Unicode.Scalar(byte)).hexDigitValue else {
                return nil
            }
            unit = unit << 4 | digit
        }
        return unit
    }

    private mutating func consumeDigits() -> Bool {
        let count = remaining.prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }.count
        remaining = remaining.dropFirst(count)
        return count > 0
    }

    /// Skips whitespace, then consumes `token` if it comes next.
    private mutating func consumeToken(_ token: String) -> Bool {
        skipWhitespace()
        return consume(token)
    }

    private mutating func consume(_ prefix: String) -> Bool {
        guard remaining.starts(with: prefix.utf8) else { return false }
        remaining = remaining.dropFirst(prefix.utf8.count)
        return true
    }

    private mutating func skipWhitespace() {
        remaining = remaining.drop { $0 == 0x20 || $0 == 0x09 || $0 == 0x0A || $0 == 0x0D }
    }
}

/// A simple reference JSON parser (RFC 8259) that builds the whole document.
indirect enum ReferenceJSON {
    case object([(name: [UInt8], value: ReferenceJSON)])
    case array([ReferenceJSON])
    case string([UInt8])
    case literal([UInt8])

    private struct Malformed: Error {}

    /// Returns nil for invalid JSON.
    init?(_ document: [UInt8]) {
        var rest = document[...]
        guard let value = try? Self.value(&rest) else { return nil }
        Self.skipSpace(&rest)
        guard rest.isEmpty else { return nil }
        self = value
    }

    /// The value at a pointer, formatted as in ``JSONScannerTests``.
    func find(_ tokens: ArraySlice<String>) -> String {
        guard let token = tokens.first else {
            switch self {
            case .object, .array: return "container"
            case .string(let text): return "\"\(String(decoding: text, as: UTF8.self))\""
            case .literal(let text): return String(decoding: text, as: UTF8.self)
            }
        }
        switch self {
        case .object(let members):
            let found = members.filter { $0.name.elementsEqual(token.utf8) }
            return found.count > 1 ? "unclear" : found.first?.value.find(tokens.dropFirst()) ?? "missing"
        case .array(let elements):
            guard let index = Int(token), "\(index)" == token, elements.indices.contains(index) else {
                return "missing"
            }
            return elements[index].find(tokens.dropFirst())
        case .string, .literal: return "missing"
        }
    }

    private static func skipSpace(_ rest: inout ArraySlice<UInt8>) {
        rest = rest.drop { [0x20, 0x09, 0x0A, 0x0D].contains($0) }
    }

    private static func take(_ text: String, _ rest: inout ArraySlice<UInt8>) -> Bool {
        guard rest.starts(with: text.utf8) else { return false }
        rest = rest.dropFirst(text.utf8.count)
        return true
    }

    private static func value(_ rest: inout ArraySlice<UInt8>) throws -> ReferenceJSON {
        self.skipSpace(&rest)
        if self.take("{", &rest) {
            return .object(
                try self.list(until: "}", &rest) { rest in
                    self.skipSpace(&rest)
                    let name = try self.string(&rest)
                    self.skipSpace(&rest)
                    guard self.take(":", &rest) else { throw Malformed() }
                    return (name: name, value: try self.value(&rest))
                }
            )
        }
        if self.take("[", &rest) { return .array(try self.list(until: "]", &rest, of: self.value)) }
        if rest.first == UInt8(ascii: "\"") { return .string(try self.string(&rest)) }
        for word in ["true", "false", "null"] where self.take(word, &rest) { return .literal(Array(word.utf8)) }
        let number = rest.prefix { "+-.0123456789eE".utf8.contains($0) }
        // Match the number grammar with a regex.
        let form = #/-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+\-]?[0-9]+)?/#
        guard String(decoding: number, as: UTF8.self).wholeMatch(of: form) != nil else { throw Malformed() }
        rest = rest.dropFirst(number.count)
        return .literal(Array(number))
    }

    private static func list<Element>(
        until end: String,
        _ rest: inout ArraySlice<UInt8>,
        of element: (inout ArraySlice<UInt8>) throws -> Element
    ) throws -> [Element] {
        self.skipSpace(&rest)
        if self.take(end, &rest) { return [] }
        var elements: [Element] = []
        repeat {
            elements.append(try element(&rest))
            self.skipSpace(&rest)
        } while self.take(",", &rest)
        guard self.take(end, &rest) else { throw Malformed() }
        return elements
    }

    private static func string(_ rest: inout ArraySlice<UInt8>) throws -> [UInt8] {
        guard self.take("\"", &rest) else { throw Malformed() }
        var text: [UInt8] = []
        while let byte = rest.popFirst() {
            switch byte {
            case UInt8(ascii: "\""): return text
            case 0..<0x20: throw Malformed()
            case UInt8(ascii: "\\"): text += try self.escaped(&rest)
            default: text.append(byte)
            }
        }
        throw Malformed()
    }

    private static func escaped(_ rest: inout ArraySlice<UInt8>) throws -> [UInt8] {
        let plain: [UInt8: UInt8] = [
            0x22: 0x22, 0x5C: 0x5C, 0x2F: 0x2F, 0x62: 8, 0x66: 12, 0x6E: 10, 0x72: 13, 0x74: 9,
        ]
        guard let sign = rest.popFirst() else { throw Malformed() }
        if let byte = plain[sign] { return [byte] }
        guard sign == UInt8(ascii: "u") else { throw Malformed() }
        var units = [try self.unit(&rest)]
        if UTF16.isLeadSurrogate(units[0]) {
            guard self.take("\\u", &rest) else { throw Malformed() }
            units.append(try self.unit(&rest))
        }
        guard let text = String(validating: units, as: UTF16.self) else { throw Malformed() }
        return Array(text.utf8)
    }

    private static func unit(_ rest: inout ArraySlice<UInt8>) throws -> UInt16 {
        let digits = rest.prefix(4).compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
        guard digits.count == 4 else { throw Malformed() }
        rest = rest.dropFirst(4)
        return digits.reduce(0) { $0 << 4 | UInt16($1) }
    }
}

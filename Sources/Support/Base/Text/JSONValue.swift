/// A JSON value whose structure is not known in advance.
package enum JSONValue: Sendable, Equatable {
    case null
    case bool(Bool)
    /// A number as written in the document, because a `Double` would round long IDs.
    case number(String)
    case string(String)
    case list([JSONValue])
    case object([String: JSONValue])

    /// Parses a UTF-8 document; nil if it is invalid or nested deeper than ``JSONLimits/maxNestingDepth``.
    package init?(parsing bytes: [UInt8]) {
        var parser = JSONValueParser(bytes)
        guard let value = parser.parseDocument() else { return nil }
        self = value
    }

    /// Parses a JSON object; nil for any other document.
    package static func decodeObject(_ bytes: [UInt8]) -> [String: JSONValue]? { Self(parsing: bytes)?.object }

    /// Parses a JSON object that a server sent, possibly with a byte order mark.
    package static func decodeObject(document: [UInt8]) -> [String: JSONValue]? {
        TextFile(document).flatMap { self.decodeObject($0.bytes) }
    }

    package var object: [String: JSONValue]? { if case .object(let object) = self { object } else { nil } }

    package var string: String? { if case .string(let string) = self { string } else { nil } }

    /// The nearest `Double` if the value is a number.
    package var number: Double? { if case .number(let literal) = self { Double(literal) } else { nil } }

    /// The value if it is a whole number, such as `2` or `2.0`.
    package var integer: Int? {
        guard case .number(let literal) = self else { return nil }
        return Int(literal) ?? Double(literal).flatMap { abs($0) < 0x1p53 ? Int(exactly: $0) : nil }
    }

    /// The strings in a list, or a single string as a list.
    package var asStringList: [String] {
        switch self {
        case .string(let string): [string]
        case .list(let values): values.compactMap(\.string)
        default: []
        }
    }

    /// The value as compact JSON with sorted keys.
    package var serialized: String {
        switch self {
        case .null: return "null"
        case .bool(let bool): return "\(bool)"
        case .number(let literal): return literal
        case .string(let string): return Self.quoted(string)
        case .list(let values): return "[\(values.map(\.serialized).joined(separator: ","))]"
        case .object(let object):
            let members = object.map { "\(Self.quoted($0.key)):\($0.value.serialized)" }
            return "{\(members.sorted().joined(separator: ","))}"
        }
    }

    private static func quoted(_ string: String) -> String {
        var output = "\""
        for scalar in string.unicodeScalars {
            switch scalar {
            case "\"", "\\": output += "\\\(scalar)"
            case ..<" ": output += (scalar.value < 16 ? "\\u000" : "\\u00") + String(scalar.value, radix: 16)
            default: output.unicodeScalars.append(scalar)
            }
        }
        return output + "\""
    }
}

import Base
import FoundationEssentials

/// A JSON value in a JWT or JWK Set.
package enum JWTValue: Sendable, Equatable, Codable {
    case none
    case bool(Bool)
    case number(Double)
    case string(String)
    case list([JWTValue])
    case object([String: JWTValue])

    package init(from decoder: any Decoder) throws {
        let value = try decoder.singleValueContainer()
        if value.decodeNil() {
            self = .none
        } else if let string = try? value.decode(String.self) {
            self = .string(string)
        } else if let bool = try? value.decode(Bool.self) {
            self = .bool(bool)
        } else if let number = try? value.decode(Double.self) {
            self = .number(number)
        } else if let list = try? value.decode([JWTValue].self) {
            self = .list(list)
        } else {
            self = .object(try value.decode([String: JWTValue].self))
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch self {
        case .none: try container.encodeNil()
        case .bool(let bool): try container.encode(bool)
        case .number(let number): try container.encode(number)
        case .string(let string): try container.encode(string)
        case .list(let list): try container.encode(list)
        case .object(let object): try container.encode(object)
        }
    }

    /// Decodes a JSON object; nil for anything else, and for an object that exceeds ``JSONLimits``.
    static func decodeObject(_ bytes: [UInt8]) -> [String: JWTValue]? {
        guard JSONLimits.isWithinLimits(bytes) else { return nil }
        return try? JSONDecoder().decode([String: JWTValue].self, from: Data(bytes))
    }

    /// The value if it is a string.
    package var string: String? { if case .string(let string) = self { string } else { nil } }

    /// The value if it is a number.
    var number: Double? { if case .number(let number) = self { number } else { nil } }

    /// The strings in a list, or a single string as a list.
    var strings: [String] {
        switch self {
        case .string(let string): [string]
        case .list(let values): values.compactMap(\.string)
        default: []
        }
    }

    /// The value formatted for a header, with lists joined by commas; nil for null and objects.
    package var headerValue: String? {
        switch self {
        case .none, .object: nil
        case .bool(let bool): "\(bool)"
        case .number(let number): number == number.rounded() && abs(number) < 1e15 ? "\(Int(number))" : "\(number)"
        case .string(let string):
            // Replace control characters to prevent header injection.
            String(
                String.UnicodeScalarView(string.unicodeScalars.map { $0.value < 0x20 || $0.value == 0x7F ? " " : $0 })
            )
        case .list(let values): values.compactMap(\.headerValue).joined(separator: ",")
        }
    }
}

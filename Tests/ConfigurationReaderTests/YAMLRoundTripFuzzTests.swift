import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Round-trips random values through YAML's different styles.
@Suite struct YAMLRoundTripFuzzTests {
    /// A value without locations or quoting.
    private indirect enum Value: Equatable {
        case text(String)
        case list([Value])
        case mapping([String], [Value])

        init(_ tree: ConfigurationTree.Value) throws {
            switch tree {
            case .plain(let text), .quoted(let text): self = .text(text)
            case .list(let elements): self = .list(try elements.map { try Value($0.value) })
            case .mapping(let entries):
                self = .mapping(entries.map(\.key), try entries.map { try Value($0.tree.value) })
            case .secret, .invalid: throw Unread()
            }
        }
    }

    private struct Unread: Error {}

    private static func value(_ generator: inout FuzzInputGenerator, depth: Int = 0) -> Value {
        switch depth > 3 ? 0 : generator.below(depth == 0 ? 2 : 4) + (depth == 0 ? 2 : 0) {
        case 2: return .list((0..<generator.below(4)).map { _ in value(&generator, depth: depth + 1) })
        case 3:
            let keys = ["a", "b c", "on", "1", "ü", "\"", "- x", "#"].shuffled(using: &generator).prefix(
                generator.below(4)
            )
            return .mapping(Array(keys), keys.map { _ in value(&generator, depth: depth + 1) })
        default:
            let signs = [
                "a", "b", " ", "  ", "\n", "\t", "\"", "'", "\\", "ü", "😀", ": ", " #", "- ", "{", "]", ",", "\u{85}",
                "\u{2028}", "\u{A0}", "0",
                "~", "null", "!", "&a", "*a", "%", "@", "`", "|", ">", "---",
            ]
            return .text(generator.text(of: signs, below: 6))
        }
    }

    /// Encodes a scalar as a plain word or in single quotes if possible, otherwise as a JSON string.
    private static func written(_ text: String, _ generator: inout FuzzInputGenerator) -> String {
        if !text.isEmpty, text.utf8.allSatisfy({ (0x61...0x7A).contains($0) }), generator.chance(70) { return text }
        if generator.chance(40), text.unicodeScalars.allSatisfy({ $0 >= " " && ![0x85, 0x2028].contains($0.value) }) {
            return "'\(text.replacing("'", with: "''"))'"
        }
        var quoted = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"", "\\": quoted += "\\\(scalar)"
            case "\n": quoted += "\\n"
            case "a"..."z", " ", "ü", "😀": quoted.unicodeScalars.append(scalar)
            default:
                let digits = String(scalar.value, radix: 16)
                quoted += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
            }
        }
        return quoted + "\""
    }

    /// Encodes a value in flow style.
    private static func inline(_ value: Value, _ generator: inout FuzzInputGenerator) -> String {
        switch value {
        case .text(let text): return written(text, &generator)
        case .list(let elements):
            return "[\(elements.map { inline($0, &generator) }.joined(separator: generator.element([", ", ","])))]"
        case .mapping(let keys, let values):
            let pairs = zip(keys, values).map { "\(written($0, &generator)): \(inline($1, &generator))" }
            return "{\(pairs.joined(separator: ", "))}"
        }
    }

    /// Encodes a value in block style, ending each line with a line feed.
    private static func block(_ value: Value, indent: String, _ generator: inout FuzzInputGenerator) -> String {
        func element(_ start: String, _ value: Value) -> String {
            let comment = generator.chance(20) ? " # \"it's: [\n" : "\n"
            let isInline = generator.chance(40)
            switch value {
            case .list(let elements) where !elements.isEmpty && !isInline,
                .mapping(_, let elements) where !elements.isEmpty && !isInline:
                return indent + start + comment + block(value, indent: indent + "  ", &generator)
            default: return "\(indent)\(start) \(inline(value, &generator))\(comment)"
            }
        }
        switch value {
        case .list(let elements) where !elements.isEmpty: return elements.map { element("-", $0) }.joined()
        case .mapping(let keys, let values) where !keys.isEmpty:
            return zip(keys, values).map { element(written($0, &generator) + ":", $1) }.joined()
        default: return indent + inline(value, &generator) + "\n"
        }
    }

    @Test func aValueIsReadAsItWasWritten() async throws {
        try await checkProperty(600) { generator in
            let value = Self.value(&generator)
            let yaml = Self.block(value, indent: "", &generator)
            let report = ValidationReport(file: "apus.yaml")
            let tree = try #require(YAMLReader.makeTree(of: yaml, report: report), "\(yaml)\n\(report.errors)")
            try #require(report.errors.isEmpty, "\(yaml)\n\(report.errors)")
            try #require(try Value(tree.value) == value, "\(yaml)")
        }
    }
}

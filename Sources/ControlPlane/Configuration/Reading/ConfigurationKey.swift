/// The declaration of a key, from which its parser, allow lists, JSON Schema and import limits are derived.
package struct ConfigurationKey: Sendable {
    /// The sources of configuration, from the most to the least trusted; see `docs/security.md`.
    enum Source: Comparable {
        case file, rollouts, tenants, backendLabels
    }

    package indirect enum ValueType: Sendable {
        case boolean, off
        case integer(ClosedRange<Int>)
        case duration(ClosedRange<Duration>)
        case size(ClosedRange<Int>)
        case keyword([String])
        /// Any scalar, including one that YAML reads as a number or a boolean.
        case text
        /// A string with its own syntax, and a description for editors.
        case string(String)
        case section([ConfigurationKey])
        /// A mapping with user-defined names.
        case named(Self)
        /// A list, or a single element.
        case list(Self)
        case either(Self, Self)

        package static let timeout: Self = .duration(.validTimeouts)
        static let file: Self = .string("the absolute path of a file")

        static func cases<Value: CaseIterable & RawRepresentable<String>>(_: Value.Type) -> Self {
            .keyword(Value.allCases.map(\.rawValue))
        }

        /// The types that a single value or list element may have.
        var alternatives: [Self] {
            switch self {
            case .list(let element), .named(let element): element.alternatives
            case .either(let first, let second): first.alternatives + second.alternatives
            default: [self]
            }
        }
    }

    package let name: String
    package let type: ValueType
    /// The least trusted source that may set the key.
    let source: Source

    init(_ name: String, _ type: ValueType, _ source: Source = .file) {
        (self.name, self.type, self.source) = (name, type, source)
    }

    /// This key and all keys below it, named by their dotted paths; none permits more sources than its parent.
    var flattened: [Self] {
        type.alternatives.reduce(into: [self]) { result, type in
            guard case .section(let keys) = type else { return }
            result += keys.flatMap { Self("\(name).\($0.name)", $0.type, min(source, $0.source)).flattened }
        }
    }
}

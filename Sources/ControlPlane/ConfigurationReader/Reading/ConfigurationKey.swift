/// The `protocol` of a listener.
package enum ListenerProtocol: String, Sendable, CaseIterable { case http, tcp, udp }

/// The declaration of a key, from which its parser, allow lists, JSON Schema and import limits are derived.
package struct ConfigurationKey: Sendable {
    /// The sources of configuration, from the most to the least trusted; see `docs/security.md`.
    enum Source: Comparable {
        case file, rollouts, tenants, backendLabels
    }

    package indirect enum ValueType: Sendable {
        case boolean, off
        case integer(ClosedRange<Int>)
        case percentage(PercentageSyntax)
        /// A status, class or range within these bounds.
        case statuses(ClosedRange<Int>)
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
        /// A list that cannot be shortened to a single element.
        case explicitList(Self)
        case either(Self, Self)

        package static let timeout: Self = .duration(.validTimeouts)
        static let upToOneDay: Self = .duration(.zero ... .seconds(86_400))
        static let file: Self = .string("the absolute path of a file")
        static let directory: Self = .string("the absolute path of a directory")
        static let nameServer: Self = .string("the IP address of a name server, with or without a port")
        static let path: Self = .string("a path such as /v1")
        static let url: Self = .string("a URL")
        static let mediaType: Self = .string("a media type such as text/css")
        static let rate: Self = .percentage(.samplingRate)
        static let networks: Self = .list(.string("a network such as 10.0.0.0/8"))

        static func cases<Value: CaseIterable & RawRepresentable<String>>(_: Value.Type) -> Self {
            .keyword(Value.allCases.map(\.rawValue))
        }

        /// The types that a single value or list element may have.
        package var alternatives: [Self] {
            switch self {
            case .list(let element), .explicitList(let element), .named(let element): element.alternatives
            case .either(let first, let second): first.alternatives + second.alternatives
            default: [self]
            }
        }
    }

    package private(set) var name: String
    package let type: ValueType
    /// The least trusted source that may set the key.
    private(set) var source: Source
    /// The protocols for which the key has an effect.
    package private(set) var protocols: Set<ListenerProtocol>

    init(_ name: String, _ type: ValueType, _ source: Source = .file, only protocols: ListenerProtocol...) {
        (self.name, self.type, self.source) = (name, type, source)
        self.protocols = Set(protocols.isEmpty ? ListenerProtocol.allCases : protocols)
    }

    /// Returns the key without the sources and protocols beyond the given ones.
    func limited(to source: Source = .backendLabels, protocols: Set<ListenerProtocol>? = nil) -> Self {
        var key: Self = self
        key.source = min(source, self.source)
        if let protocols { key.protocols.formIntersection(protocols) }
        return key
    }

    /// This key and all keys below it, named by their dotted paths; none permits more than its parent.
    var flattened: [Self] {
        type.alternatives.reduce(into: [self]) { result, type in
            guard case .section(let keys) = type else { return }
            for var key in keys where !key.protocols.isDisjoint(with: protocols) {
                key.name = "\(name).\(key.name)"
                result += key.limited(to: source, protocols: protocols).flattened
            }
        }
    }
}

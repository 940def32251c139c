import ApusConfiguration
import HTTPWire

/// A route's compiled query rewrite.
struct QueryRewrite: Sendable {
    private struct TemplatedString: Sendable {
        let literal: [UInt8]
        /// The compiled template; nil if the string contains no variables.
        let template: CompiledTemplate?

        init(_ text: String, for context: TemplateEscapingContext) {
            self.literal = Array(text.utf8)
            self.template = CompiledTemplate(text, for: context)
        }

        func expandedBytes(_ values: TemplateVariableResolver) -> [UInt8] {
            guard let template = self.template else { return self.literal }
            var text: [UInt8] = []
            template.write(using: values, to: &text)
            return text
        }
    }

    private enum Operation: Sendable {
        case whole(TemplatedString)
        case parameters(set: [(name: [UInt8], value: TemplatedString)], dropped: Set<[UInt8]>)
    }

    private let operation: Operation

    init(_ change: Route.QueryChange) {
        switch change {
        case .whole(let text): self.operation = .whole(TemplatedString(text, for: .query))
        case .parameters(let set, let removed):
            self.operation = .parameters(
                set: set.map {
                    (QueryEncoding.percentEncoded(Array($0.name.utf8)), TemplatedString($0.value, for: .text))
                },
                dropped: Set((set.map(\.name) + removed).map { Array($0.utf8) })
            )
        }
    }

    /// The query rewrite's templates that contain request variables.
    var templates: [CompiledTemplate] {
        switch self.operation {
        case .whole(let text): [text.template].compactMap(\.self)
        case .parameters(let set, _): set.compactMap(\.value.template)
        }
    }

    /// The query for a request, without its `?`; empty for none.
    func rewrittenQuery(using resolver: TemplateVariableResolver) -> [UInt8] {
        let and = UInt8(ascii: "&")
        switch self.operation {
        case .whole(let text):
            // Trim `&` from both ends, where it is left over if a variable such as `${query}` is empty.
            var query = text.expandedBytes(resolver)[...]
            while query.last == and { query.removeLast() }
            return Array(query.drop { $0 == and })
        case .parameters(let set, let dropped):
            let request = resolver.request
            var query = QueryPairs(request.parser.request.query.slice(of: request.headBytes)).queryString(
                without: dropped
            )
            for (name, value) in set {
                if !query.isEmpty { query.append(and) }
                query += name + [UInt8(ascii: "=")] + QueryEncoding.percentEncoded(value.expandedBytes(resolver))
            }
            return query
        }
    }
}

extension QueryEncoding {
    /// Percent-encodes a query parameter name or value.
    fileprivate static func percentEncoded(_ text: [UInt8]) -> [UInt8] {
        var query: [UInt8] = []
        TemplateEscapingContext.query.write(text, .text, to: &query)
        return query
    }
}

import ApusConfiguration
import HTTPWire

/// A route's compiled query rewrite.
struct QueryRewrite: Sendable {
    private struct TemplatedString: Sendable {
        let literal: [UInt8]
        /// Nil if the string contains no variables.
        let template: CompiledTemplate?

        init(_ text: String, for context: EscapingContext) {
            self.literal = Array(text.utf8)
            self.template = CompiledTemplate(text, for: context)
        }

        func bytes(_ values: TemplateValues) -> [UInt8] {
            guard let template = self.template else { return self.literal }
            var text: [UInt8] = []
            template.write(values, to: &text)
            return text
        }
    }

    private enum Form: Sendable {
        case whole(TemplatedString)
        case parameters(set: [(name: [UInt8], value: TemplatedString)], dropped: Set<[UInt8]>)
    }

    private let form: Form

    init(_ change: Route.QueryChange) {
        switch change {
        case .whole(let text): self.form = .whole(TemplatedString(text, for: .query))
        case .parameters(let set, let removed):
            self.form = .parameters(
                set: set.map { (QueryEncoding.encoded(Array($0.name.utf8)), TemplatedString($0.value, for: .text)) },
                dropped: Set((set.map(\.name) + removed).map { Array($0.utf8) })
            )
        }
    }

    /// The templates that contain variables.
    var templates: [CompiledTemplate] {
        switch self.form {
        case .whole(let text): [text.template].compactMap(\.self)
        case .parameters(let set, _): set.compactMap(\.value.template)
        }
    }

    /// The query for a request, without its `?`; empty for none.
    func query(_ values: TemplateValues) -> [UInt8] {
        let and = UInt8(ascii: "&")
        switch self.form {
        case .whole(let text):
            // An empty original query would leave a dangling `&`.
            var query = text.bytes(values)[...]
            while query.last == and { query.removeLast() }
            return Array(query.drop { $0 == and })
        case .parameters(let set, let dropped):
            let request = values.request
            var query = QueryPairs(request.parser.request.query.slice(of: request.bytes)).queryString(without: dropped)
            for (name, value) in set {
                if !query.isEmpty { query.append(and) }
                query += name + [UInt8(ascii: "=")] + QueryEncoding.encoded(value.bytes(values))
            }
            return query
        }
    }
}

extension QueryEncoding {
    /// Percent-encodes a query parameter name or value.
    fileprivate static func encoded(_ text: [UInt8]) -> [UInt8] {
        var query: [UInt8] = []
        EscapingContext.query.write(text, .text, to: &query)
        return query
    }
}

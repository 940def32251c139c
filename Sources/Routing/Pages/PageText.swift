package import ApusConfiguration
package import HTTPWire

/// An operator's text for error answers, with placeholders for facts of the answer and values of the request.
package final class PageText: Sendable {
    /// Names that a page may use besides those for the texts of routes.
    enum Fact: String, CaseIterable {
        case status
        case phrase
        /// Why the node answers, as the access log has it.
        case reason
        /// The time as RFC 3339 has it.
        case time
    }

    private enum Part: Sendable {
        case text([UInt8])
        case fact(Fact)
        case value(Template.Value, fallback: [UInt8])
    }

    package let format: AnswerFormat
    package let contentType: String
    private let parts: [Part]

    /// A text; `contentType`: nil for the usual one of its format.
    init(_ text: String, format: AnswerFormat, contentType: String? = nil) {
        self.format = format
        self.contentType = contentType ?? "\(format.contentType)"
        self.parts = Self.parts(of: text)
    }

    /// Values of the request that the text names.
    package var values: [Template.Value] {
        self.parts.compactMap { if case .value(let value, _) = $0 { value } else { nil } }
    }

    private static func parts(of text: String) -> [Part] {
        // Unknown names stay as they are, since scripts have a `${…}` of their own.
        Template(text).parts.flatMap { part -> [Part] in
            switch part {
            case .text(let text): self.facts(in: text)
            case .value(let value, let fallback): [.value(value, fallback: Array(fallback.utf8))]
            case .logged(_, let fallback): [.text(Array(fallback.utf8))]
            }
        }
    }

    private static func facts(in text: String) -> [Part] {
        var parts: [Part] = []
        var literal: [UInt8] = []
        var rest = text[...]
        while let start = rest.firstRange(of: "${") {
            literal += rest[..<start.lowerBound].utf8
            rest = rest[start.upperBound...]
            let name = rest.prefix { $0 != "}" }
            guard let fact = Fact(rawValue: String(name)), name.endIndex < rest.endIndex else {
                literal += "${".utf8
                continue
            }
            parts += [.text(literal), .fact(fact)]
            literal = []
            rest = rest[name.endIndex...].dropFirst()
        }
        return parts + [.text(literal + rest.utf8)]
    }

    /// The text for an answer; what comes of a request is escaped for the format.
    package func body(_ facts: ErrorFacts, _ values: [NotedValue]) -> [UInt8] {
        let place: TemplatePlace =
            switch self.format {
            case .html: .markup
            case .json: .json
            case .text: .text
            }
        var body: [UInt8] = []
        for part in self.parts {
            switch part {
            case .text(let text): body += text
            case .fact(let fact): place.write(facts[fact].utf8, .word, to: &body)
            case .value(let value, let fallback):
                if let noted = values.first(where: { $0.value == value }), let bytes = noted.bytes {
                    place.write(bytes, noted.kind, to: &body)
                } else {
                    body += fallback
                }
            }
        }
        return body
    }
}

/// Facts of an error answer that a page may name.
package struct ErrorFacts {
    let status: Int
    let phrase: String
    /// Empty where a backend has answered, or a route.
    let reason: String
    let time: String
    /// Empty where the request has none.
    let requestID: String

    package init(status: Int, phrase: String, reason: String = "", time: String, requestID: String = "") {
        self.status = status
        self.phrase = phrase
        self.reason = reason
        self.time = time
        self.requestID = requestID
    }

    subscript(fact: PageText.Fact) -> String {
        switch fact {
        case .status: "\(self.status)"
        case .phrase: self.phrase
        case .reason: self.reason
        case .time: self.time
        }
    }
}

/// A value of a request that a text names.
package struct NotedValue {
    let value: Template.Value
    /// The value's bytes; nil when the request does not have it.
    let bytes: [UInt8]?
    let kind: TemplatePlace.Kind

    package init(value: Template.Value, bytes: [UInt8]?, kind: TemplatePlace.Kind) {
        self.value = value
        self.bytes = bytes
        self.kind = kind
    }
}

package import ApusConfiguration
package import HTTPWire

/// A custom error page with placeholders for error details and request variables.
package final class ErrorPageTemplate: Sendable {
    /// The variables available in error pages, in addition to those of route templates.
    enum Placeholder: String, CaseIterable {
        case status
        case phrase
        /// Why Apus generated the error response, as named in the access log.
        case reason
        /// The time in RFC 3339 format.
        case time
    }

    private enum Part: Sendable {
        case text([UInt8])
        case placeholder(Placeholder)
        case value(Template.Variable, fallback: [UInt8])
    }

    package let format: LocalResponseFormat
    package let contentType: String
    private let parts: [Part]
    /// The request variables that the template uses.
    let variables: [Template.Variable]

    /// Parses a template.
    ///
    /// A nil `contentType` uses the format's default.
    init(_ text: String, format: LocalResponseFormat, contentType: String? = nil) {
        self.format = format
        self.contentType = contentType ?? "\(format.contentType)"
        self.parts = Self.parseParts(of: text)
        self.variables = self.parts.compactMap { if case .value(let value, _) = $0 { value } else { nil } }
    }

    private static func parseParts(of templateText: String) -> [Part] {
        // Leave unknown names alone, because JavaScript also uses `${…}`.
        Template(templateText).parts.flatMap { part -> [Part] in
            switch part {
            case .text(let templateText): self.splitAtPlaceholders(in: templateText)
            case .value(let value, let fallback): [.value(value, fallback: Array(fallback.utf8))]
            case .logged(_, let fallback), .loggedHeader(_, let fallback): [.text(Array(fallback.utf8))]
            }
        }
    }

    private static func splitAtPlaceholders(in text: String) -> [Part] {
        var parts: [Part] = []
        var literal: [UInt8] = []
        var rest = text[...]
        while let start = rest.firstRange(of: "${") {
            literal += rest[..<start.lowerBound].utf8
            rest = rest[start.upperBound...]
            let name = rest.prefix { $0 != "}" }
            guard let placeholder = Placeholder(rawValue: String(name)), name.endIndex < rest.endIndex else {
                literal += "${".utf8
                continue
            }
            parts += [.text(literal), .placeholder(placeholder)]
            literal = []
            rest = rest[name.endIndex...].dropFirst()
        }
        return parts + [.text(literal + rest.utf8)]
    }

    /// Renders the page, escaping request values for its format.
    package func body(_ info: ErrorResponseInfo, _ variables: [SavedTemplateVariable]) -> [UInt8] {
        let context: TemplateEscapingContext =
            switch self.format {
            case .html: .markup
            case .json: .json
            case .text: .text
            }
        var body: [UInt8] = []
        for part in self.parts {
            switch part {
            case .text(let text): if body.isEmpty { body = text } else { body += text }
            case .placeholder(let placeholder): context.write(info[placeholder].utf8, .word, to: &body)
            case .value(let value, let fallback):
                if let captured = variables.first(where: { $0.variable == value }), let bytes = captured.bytes {
                    context.write(bytes, captured.encoding, to: &body)
                } else {
                    body += fallback
                }
            }
        }
        return body
    }
}

/// The details of an error response that a page can show.
package struct ErrorResponseInfo {
    let status: Int
    let statusPhrase: String
    /// Why Apus generated the error response; empty if a backend or route produced it.
    let localResponseReason: String
    let time: String
    /// The request ID; may be empty.
    let requestID: String

    package init(status: Int, phrase: String, reason: String = "", time: String, requestID: String = "") {
        self.status = status
        self.statusPhrase = phrase
        self.localResponseReason = reason
        self.time = time
        self.requestID = requestID
    }

    subscript(placeholder: ErrorPageTemplate.Placeholder) -> String {
        switch placeholder {
        case .status: "\(self.status)"
        case .phrase: self.statusPhrase
        case .reason: self.localResponseReason
        case .time: self.time
        }
    }
}

/// The value of a request variable, saved for rendering a template later.
package struct SavedTemplateVariable {
    let variable: Template.Variable
    /// The request variable's value; nil if the request has none.
    let bytes: [UInt8]?
    let encoding: TemplateEscapingContext.ValueEncoding

    package init(value: Template.Variable, bytes: [UInt8]?, kind: TemplateEscapingContext.ValueEncoding) {
        self.variable = value
        self.bytes = bytes
        self.encoding = kind
    }
}

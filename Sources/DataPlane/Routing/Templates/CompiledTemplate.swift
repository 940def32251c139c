import ApusConfiguration
import Balancing

/// A configured string with request variables, compiled for expansion per request.
package struct CompiledTemplate: Sendable {
    private enum Part: Sendable {
        case text([UInt8])
        case value(Template.Variable, fallback: [UInt8])
        case header(RequestHeaderLookup, fallback: [UInt8])
    }

    private let parts: [Part]
    private let escapingContext: TemplateEscapingContext
    let needsRequestID: Bool

    /// Compiles a template for an escaping context; nil if it has no variables.
    package init?(_ text: String, for context: TemplateEscapingContext) {
        let template = Template(text)
        guard template.hasVariables else { return nil }
        self.escapingContext = context
        self.needsRequestID = template.parts.contains {
            if case .value(.requestID, _) = $0 { true } else { false }
        }
        self.parts = template.parts.map { part in
            switch part {
            // Access log variables have no value outside the access log, so use their defaults.
            case .logged(_, let fallback), .loggedHeader(_, let fallback): .text(Array(fallback.utf8))
            case .text(let text): .text(Array(text.utf8))
            case .value(.header(let name), let fallback):
                .header(RequestHeaderLookup(name), fallback: Array(fallback.utf8))
            case .value(let value, let fallback): .value(value, fallback: Array(fallback.utf8))
            }
        }
    }

    /// Whether the template uses regex capture groups.
    var usesCaptures: Bool {
        self.parts.contains { if case .value(.group, _) = $0 { true } else { false } }
    }

    /// Appends the expanded template to `output`.
    func write(using resolver: TemplateVariableResolver, to output: inout [UInt8]) {
        self.write(using: resolver, for: self.escapingContext, to: &output)
    }

    /// Appends the expanded template, escaped for a different context.
    func write(using resolver: TemplateVariableResolver, for context: TemplateEscapingContext, to output: inout [UInt8])
    {
        func write(
            _ bytes: UnsafeRawBufferPointer?,
            _ kind: TemplateEscapingContext.ValueEncoding,
            or fallback: [UInt8]
        ) {
            guard let bytes else { return context.writeLiteral(fallback, to: &output) }
            context.write(bytes, kind, to: &output)
        }
        for part in self.parts {
            switch part {
            case .text(let text): context.writeLiteral(text, to: &output)
            case .value(.map(let name), let fallback):
                if resolver.request.mapEvaluator?.writeValue(ofMap: name, using: resolver, for: context, to: &output)
                    != true
                {
                    context.writeLiteral(fallback, to: &output)
                }
            case .value(let value, let fallback):
                resolver.withValue(of: value, for: context) { write($0, $1, or: fallback) }
            case .header(let header, let fallback):
                header.withFirstValue(in: resolver.request) { write($0, .text, or: fallback) }
            }
        }
    }

    package func render(using resolver: TemplateVariableResolver) -> String {
        var output: [UInt8] = []
        self.write(using: resolver, to: &output)
        return String(decoding: output, as: UTF8.self)
    }

    /// Expands the template without escaping, into normalized text for regex matching.
    func expandAsRegexInput(using resolver: TemplateVariableResolver) -> DecodedTextWithRawOffsets {
        var text = DecodedTextWithRawOffsets()
        for part in self.parts {
            switch part {
            case .text(let configured): text.appendVerbatim(configured)
            case .header(let header, let fallback):
                header.withFirstValue(in: resolver.request) { bytes in
                    if let bytes { text.appendPlainText(bytes) } else { text.appendVerbatim(fallback) }
                }
            case .value(let value, let fallback):
                resolver.withValue(of: value) { bytes, kind in
                    guard let bytes else { return text.appendVerbatim(fallback) }
                    switch kind {
                    case .path: text.append(path: resolver.request.path, normalizedAs: bytes)
                    case .query, .word: text.appendVerbatim(bytes)
                    case .text, .reference: text.appendPlainText(bytes)
                    }
                }
            }
        }
        return text
    }

    /// Expands the template for a request and hashes the result; nil if the result is empty.
    ///
    /// Variables for regex captures and the request ID have no value here.
    package func hashKey(_ request: RequestView, normalizesPath: Bool = false) -> UInt64? {
        var text: [UInt8] = []
        self.write(using: TemplateVariableResolver(request: request, normalizesPath: normalizesPath), to: &text)
        return text.isEmpty ? nil : text.withUnsafeBytes { XXH64.hash($0) }
    }
}

import ApusConfiguration
import Balancing

/// A configured string with request variables, compiled for expansion per request.
package struct CompiledTemplate: Sendable {
    private enum Part: Sendable {
        case text([UInt8])
        case value(Template.Variable, fallback: [UInt8])
    }

    private let parts: [Part]
    private let place: EscapingContext
    let needsRequestID: Bool

    /// Compiles a template for an escaping context; nil if it has no variables.
    package init?(_ text: String, for place: EscapingContext) {
        let template = Template(text)
        guard template.hasValues else { return nil }
        self.place = place
        self.needsRequestID = template.parts.contains {
            if case .value(.requestID, _) = $0 { true } else { false }
        }
        self.parts = template.parts.map { part in
            switch part {
            // These variables only occur in access log templates.
            case .logged(_, let fallback): .text(Array(fallback.utf8))
            case .text(let text): .text(Array(text.utf8))
            case .value(let value, let fallback): .value(value, fallback: Array(fallback.utf8))
            }
        }
    }

    /// Whether the template uses regex capture groups.
    var hasGroups: Bool {
        self.parts.contains { if case .value(.group, _) = $0 { true } else { false } }
    }

    /// Appends the expanded template to `output`.
    func write(_ values: TemplateValues, to output: inout [UInt8]) { self.write(values, for: self.place, to: &output) }

    /// Appends the expanded template, escaped for a different context.
    func write(_ values: TemplateValues, for place: EscapingContext, to output: inout [UInt8]) {
        for part in self.parts {
            switch part {
            case .text(let text): place.write(configured: text, to: &output)
            case .value(.map(let name), let fallback):
                if values.request.maps?.write(name, values, for: place, to: &output) != true {
                    place.write(configured: fallback, to: &output)
                }
            case .value(let value, let fallback):
                values.with(value, for: place) { bytes, kind in
                    if let bytes {
                        place.write(bytes, kind, to: &output)
                    } else {
                        place.write(configured: fallback, to: &output)
                    }
                }
            }
        }
    }

    package func text(_ values: TemplateValues) -> String {
        var output: [UInt8] = []
        self.write(values, to: &output)
        return String(decoding: output, as: UTF8.self)
    }

    /// Expands the template as regex input, like ``write(_:to:)`` without escaping.
    func compared(_ values: TemplateValues) -> NormalizedText {
        var text = NormalizedText()
        for part in self.parts {
            switch part {
            case .text(let configured): text.append(configured)
            case .value(let value, let fallback):
                values.with(value) { bytes, kind in
                    guard let bytes else { return text.append(fallback) }
                    switch kind {
                    case .path: text.append(path: values.request.path, comparedAs: bytes)
                    case .query, .word: text.append(bytes)
                    case .text, .reference: text.append(text: bytes)
                    }
                }
            }
        }
        return text
    }

    /// Hashes the expansion, with captures and the request ID left empty; nil if the expansion is empty.
    func key(_ request: RequestView, comparesPath: Bool = false) -> UInt64? {
        var text: [UInt8] = []
        self.write(TemplateValues(request: request, comparesPath: comparesPath), to: &text)
        return text.isEmpty ? nil : text.withUnsafeBytes { XXH64.hash($0) }
    }
}

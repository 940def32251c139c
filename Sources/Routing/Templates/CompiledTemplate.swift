import ApusConfiguration
import Balancing

/// A text of the configuration with values of requests, compiled so that it can be written for each.
package struct CompiledTemplate: Sendable {
    private enum Part: Sendable {
        case text([UInt8])
        case value(Template.Value, fallback: [UInt8])
    }

    private let parts: [Part]
    private let place: TemplatePlace
    let needsRequestID: Bool

    /// The template of a text that goes to a place; nil for one without values, which can be used as it is.
    package init?(_ text: String, for place: TemplatePlace) {
        let template = Template(text)
        guard template.hasValues else { return nil }
        self.place = place
        self.needsRequestID = template.parts.contains {
            if case .value(.requestID, _) = $0 { true } else { false }
        }
        self.parts = template.parts.map { part in
            switch part {
            // Only templates of the access log have such values.
            case .logged(_, let fallback): .text(Array(fallback.utf8))
            case .text(let text): .text(Array(text.utf8))
            case .value(let value, let fallback): .value(value, fallback: Array(fallback.utf8))
            }
        }
    }

    /// Whether it has what the groups of an expression matched.
    var hasGroups: Bool {
        self.parts.contains { if case .value(.group, _) = $0 { true } else { false } }
    }

    /// Writes the text for a request behind what is there.
    func write(_ values: TemplateValues, to output: inout [UInt8]) { self.write(values, for: self.place, to: &output) }

    /// The same for another place than its own.
    func write(_ values: TemplateValues, for place: TemplatePlace, to output: inout [UInt8]) {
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

    /// The text as expressions are compared with it, which is what ``write(_:to:)`` writes where nothing is escaped.
    func compared(_ values: TemplateValues) -> ComparedText {
        var text = ComparedText()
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

    /// A hash of the text for a request, where the path's groups and the request's ID are empty; nil for an empty text.
    func key(_ request: RequestView, comparesPath: Bool = false) -> UInt64? {
        var text: [UInt8] = []
        self.write(TemplateValues(request: request, comparesPath: comparesPath), to: &text)
        return text.isEmpty ? nil : text.withUnsafeBytes { XXH64.hash($0) }
    }
}

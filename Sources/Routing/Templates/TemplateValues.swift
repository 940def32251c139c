package import ApusConfiguration
import Base
import HTTPWire

/// Resolves template variables for one request.
///
/// Must not outlive the call it is passed to.
package struct TemplateValues {
    let request: RequestView
    /// The captures of the route's regex, if any.
    private var captures: RegexCaptures?
    /// The request ID, shared by all templates.
    private let requestID: String
    /// Whether the path variable yields the normalized path instead of the raw one.
    private var normalizesPath: Bool

    package init(request: RequestView, requestID: String = "", normalizesPath: Bool = false) {
        self.request = request
        self.requestID = requestID
        self.normalizesPath = normalizesPath
    }

    /// A copy with different captures.
    func with(_ captures: RegexCaptures?) -> Self {
        var values = self
        values.captures = captures
        return values
    }

    /// A copy for expanding map keys: no captures, and the normalized path.
    var valuesForMapLookup: Self {
        var values = self
        values.captures = nil
        values.normalizesPath = true
        return values
    }

    /// Calls `body` with a variable's value and encoding for use in `context`, or with nil if the request lacks it.
    package func with(
        _ value: Template.Variable,
        for context: EscapingContext = .text,
        _ body: (UnsafeRawBufferPointer?, EscapingContext.ValueEncoding) -> Void
    ) {
        let (parser, bytes, client) = (self.request.parser, self.request.bytes, self.request.client)
        func text(_ text: String, _ kind: EscapingContext.ValueEncoding = .word) {
            Array(text.utf8).withUnsafeBytes { body($0.isEmpty ? nil : $0, kind) }
        }
        switch value {
        case .clientAddress: text(client.address?.text ?? "")
        case .clientPort: text(client.port == 0 ? "" : "\(client.port)")
        case .scheme: text("\(client.scheme)")
        case .host: body(parser.request.host.isEmpty ? nil : parser.request.host.slice(of: bytes), .word)
        case .port: text(self.request.requestedPort)
        case .path where self.normalizesPath: RequestPath.withNormalized(self.request.path) { body($0, .path) }
        case .path: body(self.request.path, .path)
        case .query: body(parser.request.query.isEmpty ? nil : parser.request.query.slice(of: bytes), .query)
        case .requestID: text(self.requestID)
        case .certificateSubject: text(self.request.identity?.subject ?? "", .text)
        case .header(let name): RequestHeaderLookup(name).withFirstValue(in: self.request) { body($0, .text) }
        case .cookie(let name):
            Array(name.utf8).withUnsafeBytes { name in
                body(RequestValues.cookie(name, parser: parser, bytes: bytes), .text)
            }
        // Without a query the range is empty.
        case .parameter(let name):
            QueryPairs(parser.request.query.slice(of: bytes)).withFirstValue(name.utf8) { body($0, .text) }
        case .map(let name):
            var found: [UInt8] = []
            let isFound = self.request.maps?.write(name, self, for: .text, to: &found) == true
            found.withUnsafeBytes { body(isFound ? $0 : nil, .text) }
        case .group(let index):
            if let captures = self.captures {
                captures.withCapture(index, for: context, body)
            } else {
                body(nil, .text)
            }
        }
    }
}

package import ApusConfiguration
import Base
import HTTPWire

/// Resolves template variables for one request.
///
/// Must not outlive the call it is passed to.
package struct TemplateVariableResolver {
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

    /// Returns a copy that uses the given regex capture groups.
    func withCaptures(_ captures: RegexCaptures?) -> Self {
        var values = self
        values.captures = captures
        return values
    }

    /// A copy of the request's variable values for building a map's lookup key: it has the normalized path and no regex
    /// captures.
    var resolverForMapLookup: Self {
        var values = self
        values.captures = nil
        values.normalizesPath = true
        return values
    }

    /// Formats a time for `${time:unix}`.
    package static func unixTime(milliseconds: UInt64) -> String {
        "\(milliseconds / 1_000).\(String(1_000 + milliseconds % 1_000).dropFirst())"
    }

    /// Calls `body` with a variable's value and encoding for use in `context`, or with nil if the request lacks it.
    package func withValue(
        of variable: Template.Variable,
        for context: TemplateEscapingContext = .text,
        _ body: (UnsafeRawBufferPointer?, TemplateEscapingContext.ValueEncoding) -> Void
    ) {
        let (parser, bytes, client) = (self.request.parser, self.request.headBytes, self.request.client)
        func text(_ text: String, _ kind: TemplateEscapingContext.ValueEncoding = .word) {
            text.withBytes { body($0.isEmpty ? nil : $0, kind) }
        }
        switch variable {
        case .clientAddress: text(client.address?.text ?? "")
        case .clientPort: text(client.port == 0 ? "" : "\(client.port)")
        case .scheme: body(UnsafeRawBufferPointer(client.scheme), .word)
        case .host: body(parser.request.host.isEmpty ? nil : parser.request.host.slice(of: bytes), .word)
        case .port: text(self.request.requestedPort)
        case .path where self.normalizesPath: RequestPath.withNormalized(self.request.path) { body($0, .path) }
        case .path: body(self.request.path, .path)
        case .query: body(parser.request.query.isEmpty ? nil : parser.request.query.slice(of: bytes), .query)
        case .requestID: text(self.requestID)
        case .certificateSubject: text(self.request.certificateIdentity?.subject ?? "", .text)
        case .method: body(parser.request.methodName.slice(of: bytes), .text)
        case .httpVersion: body(self.request.environment.map { UnsafeRawBufferPointer($0.protocolName) }, .text)
        case .tlsVersion: body(self.request.environment?.tlsVersion.map { UnsafeRawBufferPointer($0) }, .word)
        case .serverName: text(self.request.environment?.serverName ?? "", .text)
        case .nodeName: text(self.request.environment?.nodeName ?? "", .text)
        case .unixTime: text(self.request.environment.map { Self.unixTime(milliseconds: $0.arrivalTime) } ?? "")
        case .header(let name): RequestHeaderLookup(name).withFirstValue(in: self.request) { body($0, .text) }
        case .cookie(let name):
            name.withBytes { name in
                body(RequestValueLookup.cookie(name, parser: parser, bytes: bytes), .text)
            }
        // A request without a query string yields an empty slice here, so no parameter is found.
        case .parameter(let name):
            QueryPairs(parser.request.query.slice(of: bytes)).withFirstValue(named: name.utf8) { body($0, .text) }
        case .map(let name):
            var found: [UInt8] = []
            let isFound =
                self.request.mapEvaluator?.writeValue(ofMap: name, using: self, for: .text, to: &found) == true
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

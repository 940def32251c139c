import ApusConfiguration
import HTTPWire
import Routing

/// Request data saved for rendering an error page after the request head has been released.
struct ErrorPageContext {
    let accept: [UInt8]
    /// The request values that the error page templates refer to.
    let values: [CapturedVariable]
}

extension Exchange {
    /// Saves the request data that compression and error pages will need.
    func saveResponseContext(_ raw: UnsafeRawBufferPointer, for destination: RequestDestination) {
        let rules = self.responseRules
        if let compression = rules?.compression {
            self.contentCoding = self.negotiateCoding(raw, among: compression.codings)
        }
        // A forwarded head still has its Accept header. A route's direct response needs an error page only if it has no
        // body.
        let isNeeded =
            switch destination {
            case .pool: rules?.errorPages?.variables.isEmpty == false
            case .response(let response): response.needsErrorBody || rules?.errorPages != nil
            case .file: false
            case .rejection, .unrouted, .suspended: true
            }
        guard isNeeded else { return }
        var values: [CapturedVariable] = []
        if let pages = rules?.errorPages, !pages.variables.isEmpty {
            var requestID = self.extras?.renderedTemplates?.requestID ?? ""
            if requestID.isEmpty, pages.variables.contains(.requestID) {
                requestID = RequestID.make(for: self.requestView(raw))
                // Store the request ID so that the error page and the access log agree.
                let extras = self.ensureExtras()
                extras.renderedTemplates = extras.renderedTemplates ?? RouteTemplates.Expansion()
                extras.renderedTemplates?.requestID = requestID
            }
            let source = TemplateValues(request: self.requestView(raw), requestID: requestID)
            for value in pages.variables {
                source.with(value) {
                    values.append(CapturedVariable(value: value, bytes: $0.map { Array($0) }, kind: $1))
                }
            }
        }
        let accept = self.parser.joinedValues(of: "accept", in: raw)
        if !accept.isEmpty || !values.isEmpty {
            self.ensureExtras().errorPageContext = ErrorPageContext(accept: accept, values: values)
        }
    }

    /// Returns the client's preferred content coding, or nil for no compression.
    private func negotiateCoding(_ raw: UnsafeRawBufferPointer, among codings: [ContentCoding]) -> ContentCoding? {
        // HTTP/1.0 has no chunked encoding, so a compressed response would have to be close-delimited.
        guard !self.isHTTP10 else { return nil }
        let accept = self.parser.joinedValues(of: "accept-encoding", in: raw)
        return accept.withUnsafeBytes { ContentCoding.preferred(by: $0, among: codings) }
    }

    /// The route's response rules, or the listener's if there is no route.
    var responseRules: ResponsePolicy? {
        if let route = self.route { return route.responsePolicy }
        return self.connection.listener.settings.responseRules
    }
}

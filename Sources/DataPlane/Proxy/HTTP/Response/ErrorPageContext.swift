import ApusConfiguration
import HTTPWire
import Routing

/// Request data saved for rendering an error page after the request head has been released.
struct ErrorPageContext {
    let acceptHeader: [UInt8]
    /// The request values that the error page templates refer to.
    let templateValues: [SavedTemplateVariable]

    /// Saves the request data that error pages will need.
    static func save(_ exchange: Exchange, _ rawHead: UnsafeRawBufferPointer, for destination: RequestDestination) {
        let rules = exchange.responsePolicy
        let variables: [Template.Variable] = rules?.errorPages?.variables ?? []
        // Skip saving request data where error pages will not need it: a forwarded request's `Accept` header can be
        // read from the head sent to the backend, and a streamed local response gets no error page.
        let isNeeded =
            switch destination {
            case .pool: !variables.isEmpty
            case .response(let response, nil): response.needsErrorBody || rules?.errorPages != nil
            case .response: false
            case .rejection, .unrouted, .suspended: true
            }
        guard isNeeded else { return }
        var values: [SavedTemplateVariable] = []
        if !variables.isEmpty {
            var requestID = exchange.extras?.renderedTemplates?.requestID ?? ""
            if requestID.isEmpty, variables.contains(.requestID) {
                requestID = RequestID.make(for: exchange.requestView(rawHead), on: exchange.worker)
                // Store the request ID so that the error page and the access log agree.
                let extras = exchange.ensureExtras()
                extras.renderedTemplates = extras.renderedTemplates ?? RouteInterpolationTemplates.Expansion()
                extras.renderedTemplates?.requestID = requestID
            }
            let source = TemplateVariableResolver(request: exchange.requestView(rawHead), requestID: requestID)
            for value in variables {
                source.withValue(of: value) {
                    values.append(SavedTemplateVariable(value: value, bytes: $0.map { Array($0) }, kind: $1))
                }
            }
        }
        let accept = exchange.parser.joinedValues(of: "accept", in: rawHead)
        if !accept.isEmpty || !values.isEmpty {
            exchange.ensureExtras().errorPageContext = ErrorPageContext(
                acceptHeader: accept,
                templateValues: values
            )
        }
    }
}

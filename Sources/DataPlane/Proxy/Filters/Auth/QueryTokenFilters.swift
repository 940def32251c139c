import HTTPWire
import Routing

/// Moves a token from the query to the request's ``ExtractedQueryAuthToken``, so that backends never see it.
///
/// Browsers cannot set headers on WebSockets, server-sent events or downloads, but URLs are widely logged.
final class QueryTokenFilter: HTTPFilter {
    let phases: FilterPhases = .extractCredentials
    private let tokenParameterName: [UInt8]

    init(tokenParameterName: String) { self.tokenParameterName = Array(tokenParameterName.utf8) }

    func extractCredentials(from request: RequestView, _ context: FilterContext) -> RequestHeadEdit? {
        guard request.parser.request.hasQuery else { return nil }
        let query = QueryPairs(request.parser.request.query.slice(of: request.headBytes))
        guard let token = query.withFirstValue(named: self.tokenParameterName, { $0.map { Array($0) } }) else {
            return nil
        }
        context.state(ExtractedQueryAuthToken.self).value = token
        return RequestHeadEdit(removingParameters: [self.tokenParameterName], from: request)
    }
}

/// Keeps the token parameters of all routes out of a listener's logs and traces, whichever route a request takes.
final class TokenRedactionFilter: HTTPFilter {
    let phases: FilterPhases = .redactedQueryParameters
    private let tokenParameterNames: Set<[UInt8]>

    /// Returns nil if no route takes tokens from the query.
    init?(parameters: Set<String>) {
        guard !parameters.isEmpty else { return nil }
        self.tokenParameterNames = Set(parameters.map { Array($0.utf8) })
    }

    func redactedQueryParameters(of request: RequestView) -> Set<[UInt8]>? { self.tokenParameterNames }
}

/// The token that was removed from a request's query.
final class ExtractedQueryAuthToken: FilterState {
    var value: [UInt8]?

    override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) { self.value = nil }
}

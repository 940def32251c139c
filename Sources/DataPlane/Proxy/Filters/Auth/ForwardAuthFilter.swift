import HTTPWire
import NIOCore
import Routing

/// Suspends each request until the `forward_auth` service has responded to a subrequest about it.
final class ForwardAuthFilter: HTTPFilter {
    private let service: ForwardAuthService
    private let authVerdictConverter: AuthVerdictHandler

    init(_ service: ForwardAuthService, verdictHandler: AuthVerdictHandler) {
        self.service = service
        self.authVerdictConverter = verdictHandler
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        let (subrequests, parser) = (self.service.subrequests(for: request), request.parser)
        return .suspend { self.send(subrequests[...], for: $0, parser: parser) }
    }

    /// Sends the subrequests in turn, and resumes the request with the first denial or the last response.
    private func send(_ subrequests: ArraySlice<ByteBuffer>, for suspended: SuspendedRequest, parser: HeadParser) {
        suspended.context?.sendSubrequest(subrequests[subrequests.startIndex], through: self.service.router) { bytes in
            let response = bytes.flatMap { ForwardAuthResponse($0, parser: parser) }
            if subrequests.count > 1, let response, (200..<300).contains(response.status) {
                return self.send(subrequests.dropFirst(), for: suspended, parser: parser)
            }
            suspended.resume { request, context in
                let verdict = response.map { self.service.verdict(from: $0, for: request) }
                return self.authVerdictConverter.filterResult(
                    of: verdict ?? .unavailable("no response from auth service"),
                    request,
                    context
                )
            }
        }
    }
}

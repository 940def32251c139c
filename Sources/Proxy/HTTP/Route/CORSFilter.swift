import Auth
import HTTPWire
import Routing

/// Handles CORS preflight requests and response headers.
enum CORSFilter {
    private static let origin = RequestHeaderLookup("origin")
    private static let method = RequestHeaderLookup("access-control-request-method")
    private static let headers = RequestHeaderLookup("access-control-request-headers")

    /// The preflight response, before CORS headers are added.
    static let preflightResponse = RouteResponse(status: 204, head: Array("HTTP/1.1 204 No Content\r\n".utf8))

    /// Returns the CORS headers for a request's response, whether proxied or local.
    static func lines(of rules: CORSRules, for request: RequestView) -> [CORSRules.Line] {
        let origin = self.value(of: self.origin, in: request)
        guard let origin, let method = self.requestedMethod(of: request) else {
            return rules.responseHeaders(to: origin)
        }
        return rules.preflight(from: origin, for: method, with: self.value(of: self.headers, in: request))
    }

    /// Whether the request is a CORS preflight.
    ///
    /// Browsers send no credentials with a preflight, so it bypasses authentication.
    static func isPreflight(_ request: RequestView) -> Bool {
        self.requestedMethod(of: request) != nil && self.value(of: self.origin, in: request) != nil
    }

    private static func requestedMethod(of request: RequestView) -> [UInt8]? {
        request.parser.request.method == .options ? self.value(of: self.method, in: request) : nil
    }

    private static func value(of field: RequestHeaderLookup, in request: RequestView) -> [UInt8]? {
        field.withFirst(in: request) { $0.map { Array($0) } }
    }
}

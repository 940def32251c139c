import ApusConfiguration
import Auth
import HTTPWire
import NIOCore
import Routing

/// Adds CORS headers to every response, so that scripts can read rejections too.
final class CORSFilter: HTTPFilter {
    private static let originHeader = RequestHeaderLookup("origin")
    private static let requestMethodHeader = RequestHeaderLookup("access-control-request-method")
    private static let requestHeadersHeader = RequestHeaderLookup("access-control-request-headers")
    private static let removals = HeaderEdits(droppedNames: CORSRules.responseHeaderNames, lines: [])

    let phases: FilterPhases = .responseHeaders
    private let rules: CORSRules

    init(_ cors: Route.CORS) { self.rules = CORSRules(cors) }

    func responseHeaders(for request: RequestView) -> HeaderEdits? {
        let lines: [UInt8] = Self.originHeader.withFirstValue(in: request) { origin in
            guard let origin, request.parser.request.method == .options else {
                return self.rules.responseHeaders(forOrigin: origin)
            }
            return Self.requestMethodHeader.withFirstValue(in: request) { method in
                guard let method else { return self.rules.responseHeaders(forOrigin: origin) }
                return Self.requestHeadersHeader.withFirstValue(in: request) {
                    self.rules.preflightHeaders(forOrigin: origin, requestedMethod: method, requestedHeaders: $0)
                }
            }
        }
        return HeaderEdits(Self.removals, lines: lines)
    }

    func onInvalidRequest(_ head: ByteBuffer, _ context: FilterContext) {
        guard let origin = head.withUnsafeReadableBytes({ HeaderLines.joinedValues(of: "origin", in: $0) }) else {
            return
        }
        let lines: [UInt8] = origin.withUnsafeBytes { self.rules.responseHeaders(forOrigin: $0) }
        context.changeResponseHeaders(HeaderEdits(Self.removals, lines: lines))
    }

    /// Whether the request is a CORS preflight.
    static func isPreflight(_ request: RequestView) -> Bool {
        request.parser.request.method == .options && self.requestMethodHeader.hasValue(in: request) { _ in true }
            && self.originHeader.hasValue(in: request) { _ in true }
    }
}

/// Responds to preflight requests; ``CORSFilter`` adds the headers.
final class CORSPreflightFilter: HTTPFilter {
    private static let response = RouteGeneratedResponse(status: 204, head: Array("HTTP/1.1 204 No Content\r\n".utf8))

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        CORSFilter.isPreflight(request) ? .respond(Self.response) : .next
    }
}

extension CORSRules {
    init(_ cors: Route.CORS) {
        self.init(
            allowedOrigins: cors.allowedOrigins?.map { CORSOriginPattern($0) },
            allowedMethods: cors.allowedMethods,
            allowedHeaders: cors.allowedHeaders,
            exposedHeaders: cors.exposedHeaders,
            allowsCredentials: cors.allowsCredentials,
            maxAgeSeconds: cors.maxAge.map { Int($0.components.seconds) }
        )
    }
}

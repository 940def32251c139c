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

    let phases: FilterPhases = .responseHeaders
    private let rules: CORSRules

    init(_ cors: Route.CORS) { self.rules = CORSRules(cors) }

    func responseHeaders(for request: RequestView) -> ResponseHeaderChanges? {
        let origin = Self.value(of: Self.originHeader, in: request)
        guard let origin, let method = Self.requestedMethod(of: request) else {
            return Self.headerChanges(self.rules.responseHeaders(forOrigin: origin))
        }
        let headers = Self.value(of: Self.requestHeadersHeader, in: request)
        return Self.headerChanges(
            self.rules.preflightHeaders(forOrigin: origin, requestedMethod: method, requestedHeaders: headers)
        )
    }

    func onInvalidRequest(_ head: ByteBuffer, _ context: FilterContext) {
        guard let origin = head.withUnsafeReadableBytes({ HeaderLines.joinedValues(of: "origin", in: $0) }) else {
            return
        }
        context.changeResponseHeaders(Self.headerChanges(self.rules.responseHeaders(forOrigin: origin)))
    }

    private static func headerChanges(_ lines: [CORSRules.Line]) -> ResponseHeaderChanges {
        ResponseHeaderChanges(
            removedNames: CORSRules.responseHeaderNames,
            addedHeaders: lines.map { ($0.name, Array($0.value.utf8)) }
        )
    }

    /// Whether the request is a CORS preflight.
    static func isPreflight(_ request: RequestView) -> Bool {
        self.requestedMethod(of: request) != nil && self.value(of: self.originHeader, in: request) != nil
    }

    private static func requestedMethod(of request: RequestView) -> [UInt8]? {
        request.parser.request.method == .options ? self.value(of: self.requestMethodHeader, in: request) : nil
    }

    private static func value(of header: RequestHeaderLookup, in request: RequestView) -> [UInt8]? {
        header.withFirstValue(in: request) { $0.map { Array($0) } }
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

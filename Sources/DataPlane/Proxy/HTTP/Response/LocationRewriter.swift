import ApusConfiguration
import Backends
import Base
import HTTPWire
import NIOCore
import Routing

/// Reverses a request's host and path rewrites in response URLs, such as a redirect's `Location`.
enum LocationRewriter {
    static let defaultRewrite = ResponseURLRewrite(.hosts)

    /// Returns the just-parsed head with client-facing URLs, or nil if nothing changes.
    ///
    /// If a head is returned, the parser's state describes that head.
    static func rewrittenHead(
        of exchange: Exchange,
        _ rewrite: ResponseURLRewrite,
        _ rawHead: UnsafeRawBufferPointer,
        from origin: Endpoint?,
        pool: PerLoopPoolState
    ) -> [UInt8]? {
        let parser = exchange.parser
        // Fast path: most responses have no header with a URL to rewrite.
        guard parser.response.status >= 200,
            ResponseURLRewrite.rewrittenHeaderNames.contains(where: { parser.hasHeader(named: $0, in: rawHead) })
        else { return nil }
        var context = ResponseURLRewrite.RequestContext()
        context.changes = exchange.requestChanges
        if exchange.routeSettings?.usesBackendHost == true, let origin {
            context.changes = context.changes?.withHost(BackendHost.value(of: origin, in: pool))
        }
        context.clientUsesTLS = exchange.connection.client.isSecure
        context.backendUsesTLS = pool.shared.tls != nil
        exchange.requestHead?.withUnsafeReadableBytes { self.readHostAndPort(in: $0, into: &context) }
        context.backendPort = origin?.port
        guard let head = rewrite.rewriteHead(rawHead, for: context) else { return nil }
        let limits = HeadLimits(headerSize: head.count + 1, headerCount: ResponseReader.headLimits.headerCount)
        let outcome = head.withUnsafeBytes {
            parser.parseResponse($0, limits: limits, requestMethod: exchange.method)
        }
        guard case .complete = outcome else {
            _ = parser.parseResponse(rawHead, limits: ResponseReader.headLimits, requestMethod: exchange.method)
            return nil
        }
        return head
    }

    /// Takes the first forwarded host, and the forwarded port if there is only one, from the head sent to the backend.
    private static func readHostAndPort(
        in head: UnsafeRawBufferPointer,
        into context: inout ResponseURLRewrite.RequestContext
    ) {
        var (hasHost, hasPort): (Bool, Bool) = (false, false)
        for line in HeaderLines(head) {
            if !hasHost, line.isNamed("x-forwarded-host") {
                context.requestedHost = Array(line.value.prefix { $0 != UInt8(ascii: ",") })
                hasHost = true
            } else if line.isNamed("x-forwarded-port") {
                context.listenerPort = hasPort ? nil : Int(String(decoding: line.value, as: UTF8.self))
                hasPort = true
            }
        }
    }
}

extension Endpoint {
    /// The endpoint's port, or nil for a Unix socket.
    fileprivate var port: Int? {
        switch self {
        case .ip(_, let port), .host(_, let port): port
        case .unix: nil
        }
    }
}

import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Builds the request head that is sent to the backend.
///
/// Each step adds borrowed bytes to the options and calls the next. The options are large, so they are changed in place.
enum UpstreamRequestHeadWriter {
    /// Rewrites the just-parsed head into a pooled buffer, which is recycled when the response starts.
    ///
    /// - Parameters:
    ///   - exchange: The request's exchange.
    ///   - rawHead: The original head.
    ///   - pool: The destination pool.
    ///   - forwarding: The options chosen by earlier phases.
    ///   - upgrade: The upgrade protocol to request, if any.
    ///   - maxForwards: The new `Max-Forwards` value, if it applies.
    /// - Returns: The rewritten head.
    static func write(
        _ exchange: Exchange,
        _ rawHead: UnsafeRawBufferPointer,
        _ pool: PerLoopPoolState,
        _ forwarding: ForwardingOptions,
        upgrade: [UInt8]?,
        maxForwards: UInt64?
    ) -> ByteBuffer {
        let (connection, snapshot): (ClientConnection, ListenerSnapshot) = (exchange.connection, exchange.snapshot)
        var output: ByteBuffer = exchange.worker.buffers.take()
        var address: String = connection.clientAddressString
        address.withUTF8 { address in
            var rewrite: RequestHeadRewriteOptions = RequestHeadRewriteOptions(
                client: connection.client,
                clientAddress: UnsafeRawBufferPointer(address),
                via: snapshot.settings.viaHeader?[exchange.version].bytes ?? UnsafeRawBufferPointer(""),
                fallbackHost: UnsafeRawBufferPointer(""),
                closesBackendConnection: upgrade == nil && self.closesConnection(of: exchange, pool)
            )
            rewrite.maxForwards = maxForwards
            rewrite.loopToken = ForwardingLoopGuard.loopToken(of: snapshot, pool)
            rewrite.changes = forwarding.requestChanges ?? exchange.requestChanges
            rewrite.dropsExpectHeader = forwarding.handlesExpectContinue
            if forwarding.hasTrafficSplitCookie { rewrite.proxyCookieNameToRemove = TrafficSplitCookie.nameBytes }
            guard let origin = connection.proxiedClient, !connection.client.trustedHeaders.isEmpty else {
                return self.addCertificateAndHost(&rewrite, rawHead, exchange, pool, to: &output)
            }
            if let host = ForwardedClientResolver.forwardedHost(
                exchange.parser,
                in: rawHead,
                client: connection.client,
                trustedProxies: snapshot.settings.peerPolicy.trustedProxies
            ) {
                rewrite.forwardedHost = host
            }
            var peer: String = origin.peerAddressString
            peer.withUTF8 { peer in
                rewrite.peerAddress = UnsafeRawBufferPointer(peer)
                self.addCertificateAndHost(&rewrite, rawHead, exchange, pool, to: &output)
            }
        }
        if let upgrade { Tunnel.writeUpgradeHeaders(upgrade, to: &output) }
        return output
    }

    /// Adds the client's TLS certificate, and a default `Host` if the request has none.
    private static func addCertificateAndHost(
        _ rewrite: inout RequestHeadRewriteOptions,
        _ rawHead: UnsafeRawBufferPointer,
        _ exchange: Exchange,
        _ pool: PerLoopPoolState,
        to output: inout ByteBuffer
    ) {
        (exchange.connection.clientTLS?.certificate ?? []).withUnsafeBytes { certificate in
            rewrite.clientCertificate = certificate
            guard !exchange.parser.request.hasHost else {
                return self.stripStickyCookie(&rewrite, rawHead, exchange, pool, to: &output)
            }
            let requested: [UInt8]? = exchange.connection.proxiedClient?.proxyHeader?.authority.map { Array($0.utf8) }
            (requested ?? exchange.snapshot.settings.hostForRequestsWithoutHost).withUnsafeBytes { host in
                rewrite.fallbackHost = host
                self.stripStickyCookie(&rewrite, rawHead, exchange, pool, to: &output)
            }
        }
    }

    /// Hides Apus's sticky cookie from the backend, or the backend ID that Apus added to the application's cookie or header.
    private static func stripStickyCookie(
        _ rewrite: inout RequestHeadRewriteOptions,
        _ rawHead: UnsafeRawBufferPointer,
        _ exchange: Exchange,
        _ pool: PerLoopPoolState,
        to output: inout ByteBuffer
    ) {
        guard let session = exchange.pickContext.stickySession, session.state.hasCookie || session.state.hasHeader,
            let table = pool.backendList.stickyTable
        else { return self.addTraceparent(&rewrite, rawHead, exchange, to: &output) }
        guard session.state.hasCookie else {
            self.addTraceparent(&rewrite, rawHead, exchange, to: &output)
            let untagged: [UInt8]? = output.withUnsafeReadableBytes {
                StickyCookieBackendTag.untaggingHeaders(named: table.name, in: $0)
            }
            guard let untagged else { return }
            output.clear()
            output.writeBytes(untagged)
            return
        }
        table.name.withUnsafeBytes { name in
            rewrite.cookieEdit = table.isCookieIssuedByProxy ? .remove(name) : .untag(name)
            self.addTraceparent(&rewrite, rawHead, exchange, to: &output)
        }
    }

    private static func addTraceparent(
        _ rewrite: inout RequestHeadRewriteOptions,
        _ rawHead: UnsafeRawBufferPointer,
        _ exchange: Exchange,
        to output: inout ByteBuffer
    ) {
        guard let span = exchange.span else { return self.appendHead(rewrite, rawHead, exchange.parser, to: &output) }
        ExchangeTracing.withTraceparent(of: span, addedTo: rewrite) {
            self.appendHead($0, rawHead, exchange.parser, to: &output)
        }
    }

    private static func appendHead(
        _ rewrite: RequestHeadRewriteOptions,
        _ rawHead: UnsafeRawBufferPointer,
        _ parser: HeadParser,
        to output: inout ByteBuffer
    ) {
        output.writeWithUnsafeMutableBytes(minimumWritableBytes: parser.maxRewrittenRequestSize(rewrite)) {
            parser.writeRewrittenRequestHead(rawHead, rewrite, into: $0)
        }
    }

    /// Whether no backend's connection would be kept, so that the backend should close first and spare the node's ports.
    private static func closesConnection(of exchange: Exchange, _ pool: PerLoopPoolState) -> Bool {
        if pool.settings.maxIdleConnections == 0 { return true }
        guard pool.hasConnectionLimits else { return false }

        let single: Set<Int> = pool.backendList.singleConnectionBackends
        return !single.isEmpty && single.count == pool.backendList.backends.count && !exchange.usesConnectionAuth
    }
}

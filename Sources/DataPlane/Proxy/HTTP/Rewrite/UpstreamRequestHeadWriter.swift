import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Builds the request head that is sent to the backend.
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
        var rewritten = exchange.worker.buffers.take()
        let closeUpstream = pool.settings.maxIdleConnections == 0 && upgrade == nil
        self.withRewriteOptions(
            exchange,
            rawHead,
            pool,
            forwarding,
            closeUpstream: closeUpstream,
            maxForwards: maxForwards
        ) {
            rewrite in
            if exchange.pickContext.stickySession?.state.hasCookie == true {
                SessionAffinity.withStickyCookieStripped(rewrite, pool: pool) {
                    self.appendRewrittenHead($0, rawHead, exchange, to: &rewritten)
                }
            } else {
                self.appendRewrittenHead(rewrite, rawHead, exchange, to: &rewritten)
            }
        }
        if let upgrade { Tunnel.writeUpgradeHeaders(upgrade, to: &rewritten) }
        return rewritten
    }

    private static func appendRewrittenHead(
        _ rewrite: RequestHeadRewriteOptions,
        _ rawHead: UnsafeRawBufferPointer,
        _ exchange: Exchange,
        to output: inout ByteBuffer
    ) {
        if let span = exchange.span {
            ExchangeTracing.withTraceparent(of: span, addedTo: rewrite) {
                self.appendRewrittenHead($0, rawHead, exchange.parser, to: &output)
            }
        } else {
            self.appendRewrittenHead(rewrite, rawHead, exchange.parser, to: &output)
        }
    }

    private static func appendRewrittenHead(
        _ rewrite: RequestHeadRewriteOptions,
        _ rawHead: UnsafeRawBufferPointer,
        _ parser: HeadParser,
        to output: inout ByteBuffer
    ) {
        output.writeWithUnsafeMutableBytes(minimumWritableBytes: parser.maxRewrittenRequestSize(rewrite)) {
            parser.writeRewrittenRequestHead(rawHead, rewrite, into: $0)
        }
    }

    /// Calls a closure with the rewrite to apply to the request head before it is forwarded.
    private static func withRewriteOptions(
        _ exchange: Exchange,
        _ rawHead: UnsafeRawBufferPointer,
        _ pool: PerLoopPoolState,
        _ forwarding: ForwardingOptions,
        closeUpstream: Bool,
        maxForwards: UInt64?,
        _ body: (RequestHeadRewriteOptions) -> Void
    ) {
        let connection = exchange.connection
        var address = connection.clientAddressString
        address.withUTF8 { address in
            var rewrite = RequestHeadRewriteOptions(
                client: connection.client,
                clientAddress: UnsafeRawBufferPointer(address),
                via: UnsafeRawBufferPointer(""),
                fallbackHost: UnsafeRawBufferPointer(""),
                closesBackendConnection: closeUpstream
            )
            rewrite.maxForwards = maxForwards
            let snapshot: ListenerSnapshot = exchange.snapshot
            rewrite.loopToken = ForwardingLoopGuard.loopToken(of: snapshot, pool)
            if let via = snapshot.settings.viaHeader {
                rewrite.viaHeaderValue = via[exchange.version].bytes
            }
            if let route = exchange.routeSettings { rewrite.changes = route.requestChanges }
            if let written = exchange.extras?.renderedTemplates?.requestChanges { rewrite.changes = written }
            if let changes = forwarding.requestChanges { rewrite.changes = changes }
            rewrite.dropsExpectHeader = forwarding.handlesExpectContinue
            if forwarding.hasTrafficSplitCookie { rewrite.proxyCookieNameToRemove = TrafficSplitCookie.nameBytes }
            if let origin = connection.proxiedClient, !connection.client.trustedHeaders.isEmpty {
                var peer = origin.peerAddressString
                peer.withUTF8 { peer in
                    rewrite.peerAddress = UnsafeRawBufferPointer(peer)
                    let trusted = exchange.snapshot.settings.peerPolicy.trustedProxies
                    if let host = ForwardedClientResolver.forwardedHost(
                        exchange.parser,
                        in: rawHead,
                        trustedProxies: trusted
                    ) {
                        rewrite.forwardedHost = host
                    }
                    self.withClientCertificateAndHost(of: exchange, &rewrite, body)
                }
            } else {
                self.withClientCertificateAndHost(of: exchange, &rewrite, body)
            }
        }
    }

    /// Calls `body` with rewrite options that include the client's TLS certificate, and a default `Host` if the request has none.
    private static func withClientCertificateAndHost(
        of exchange: Exchange,
        _ rewriteOptions: inout RequestHeadRewriteOptions,
        _ body: (RequestHeadRewriteOptions) -> Void
    ) {
        let (connection, parser) = (exchange.connection, exchange.parser)
        let certificate = connection.clientTLS?.certificate ?? []
        certificate.withUnsafeBytes { certificate in
            rewriteOptions.clientCertificate = certificate
            if parser.request.hasHost {
                body(rewriteOptions)
            } else {
                let requestedHost = connection.proxiedClient?.proxyHeader?.authority.map { Array($0.utf8) }
                (requestedHost ?? exchange.snapshot.settings.hostForRequestsWithoutHost).withUnsafeBytes { host in
                    rewriteOptions.fallbackHost = host
                    body(rewriteOptions)
                }
            }
        }
    }
}

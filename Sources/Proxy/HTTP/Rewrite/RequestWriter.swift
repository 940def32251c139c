import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// The "rewrite" phase: builds the request head for the backend.
enum RequestWriter {
    /// Rewrites the just-parsed head into a pooled buffer, which is recycled when the response starts.
    ///
    /// - Parameters:
    ///   - exchange: The request's exchange.
    ///   - raw: The original head.
    ///   - pool: The destination pool.
    ///   - forwarding: The options chosen by earlier phases.
    ///   - upgrade: The upgrade protocol to request, if any.
    ///   - maxForwards: The new `Max-Forwards` value, if it applies.
    /// - Returns: The rewritten head.
    static func write(
        _ exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        _ pool: LoopPool,
        _ forwarding: ForwardingOptions,
        upgrade: [UInt8]?,
        maxForwards: UInt64?
    ) -> ByteBuffer {
        var rewritten = exchange.worker.buffers.take()
        let closeUpstream = pool.settings.maxIdleConnections == 0 && upgrade == nil
        self.withRewrite(exchange, raw, pool, forwarding, closeUpstream: closeUpstream, maxForwards: maxForwards) {
            rewrite in
            if exchange.stickySession?.cookies.hasCookie == true {
                SessionAffinity.withCookieEdit(rewrite, pool: pool) { self.append($0, raw, exchange, to: &rewritten) }
            } else {
                self.append(rewrite, raw, exchange, to: &rewritten)
            }
        }
        if let upgrade { Tunnel.writeUpgradeHeaders(upgrade, to: &rewritten) }
        return rewritten
    }

    private static func append(
        _ rewrite: RequestRewrite,
        _ raw: UnsafeRawBufferPointer,
        _ exchange: Exchange,
        to output: inout ByteBuffer
    ) {
        if let span = exchange.span {
            ExchangeTracing.propagate(span, by: rewrite) { self.append($0, raw, exchange.parser, to: &output) }
        } else {
            self.append(rewrite, raw, exchange.parser, to: &output)
        }
    }

    private static func append(
        _ rewrite: RequestRewrite,
        _ raw: UnsafeRawBufferPointer,
        _ parser: HeadParser,
        to output: inout ByteBuffer
    ) {
        output.writeWithUnsafeMutableBytes(minimumWritableBytes: parser.maxRewrittenRequestSize(rewrite)) {
            parser.writeRequest(raw, rewrite, into: $0)
        }
    }

    /// Calls a closure with the rewrite to apply to the request head before it is forwarded.
    private static func withRewrite(
        _ exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        _ pool: LoopPool,
        _ forwarding: ForwardingOptions,
        closeUpstream: Bool,
        maxForwards: UInt64?,
        _ body: (RequestRewrite) -> Void
    ) {
        let connection = exchange.connection
        var address = connection.clientAddress
        address.withUTF8 { address in
            var rewrite = RequestRewrite(
                client: connection.client,
                clientAddress: UnsafeRawBufferPointer(address),
                via: UnsafeRawBufferPointer(""),
                fallbackHost: UnsafeRawBufferPointer(""),
                closeUpstream: closeUpstream
            )
            rewrite.maxForwards = maxForwards
            rewrite.loopToken = HopLimits.loopToken(of: exchange, pool)
            if let via = connection.listener.settings.via {
                rewrite.via = via[exchange.version].bytes
            }
            if let route = exchange.route { rewrite.changes = route.requestChanges }
            if let written = exchange.extras?.renderedTemplates?.requestChanges { rewrite.changes = written }
            if let changes = forwarding.changes { rewrite.changes = changes }
            rewrite.dropsExpect = forwarding.handlesExpect
            if forwarding.hasSplitCookie { rewrite.internalCookie = SplitCookie.nameBytes }
            if let origin = connection.origin, !connection.client.trustedHeaders.isEmpty {
                var peer = origin.peerAddressString
                peer.withUTF8 { peer in
                    rewrite.peerAddress = UnsafeRawBufferPointer(peer)
                    let trusted = connection.listener.settings.trustedProxies
                    if let host = ForwardedClientResolver.host(exchange.parser, in: raw, trusted: trusted) {
                        rewrite.forwardedHost = host
                    }
                    self.addClientCertificateAndHost(of: connection, exchange.parser, &rewrite, body)
                }
            } else {
                self.addClientCertificateAndHost(of: connection, exchange.parser, &rewrite, body)
            }
        }
    }

    /// Adds the client certificate, and a fallback host if the request has none.
    private static func addClientCertificateAndHost(
        of connection: ClientConnection,
        _ parser: HeadParser,
        _ rewrite: inout RequestRewrite,
        _ body: (RequestRewrite) -> Void
    ) {
        let certificate = connection.clientTLS?.certificate ?? []
        certificate.withUnsafeBytes { certificate in
            rewrite.clientCertificate = certificate
            if parser.request.hasHost {
                body(rewrite)
            } else {
                let asked = connection.origin?.proxyHeader?.authority.map { Array($0.utf8) }
                (asked ?? connection.listener.settings.fallbackHost).withUnsafeBytes { host in
                    rewrite.fallbackHost = host
                    body(rewrite)
                }
            }
        }
    }
}

extension Exchange {
    /// Returns the route's request changes plus the identity headers, or nil if the route's changes suffice.
    ///
    /// Identity headers sent by the client are replaced with the authenticated values.
    func requestChanges(adding identity: IdentityHeaders, _ raw: UnsafeRawBufferPointer) -> RequestChanges? {
        let parser = self.parser
        var sent: [String] = []
        for index in 0..<parser.headerCount {
            let name = parser.header(index).name.slice(of: raw)
            if identity.names.contains(name) { sent.append(String(decoding: name, as: UTF8.self)) }
        }
        let changes = self.extras?.renderedTemplates?.requestChanges ?? self.route?.requestChanges
        let all = identity.lines.headers
        if changes == nil, sent.isEmpty { return all.isEmpty ? nil : identity.lines.requestChanges }
        // Headers set by the route take precedence; their templates may use the identity.
        let lines = changes.map { changes in all.filter { !changes.replacesHeader($0.name) } } ?? all
        guard !sent.isEmpty || !lines.isEmpty else { return nil }
        let isAsPrepared = sent.isEmpty && lines.count == all.count
        let headers =
            isAsPrepared
            ? identity.lines.headerEdits : HeaderEdits(nil, dropping: sent + lines.map(\.name), adding: lines)
        return RequestChanges(changes, followedBy: headers)
    }

    /// Decides which trailers of a chunked request are forwarded.
    func configureTrailerForwarding(_ raw: UnsafeRawBufferPointer, for pool: LoopPool) {
        var rules = TrailerRules()
        rules.limits = self.connection.listener.settings.headLimits
        rules.staySeparateFromHeaders = pool.settings.isHTTP2
        self.requestBody.setTrailerRules(rules)
        let identity = self.identityHeaders?.names ?? HeaderNameSet()
        guard self.parser.request.connectionListsHeaders || !identity.isEmpty else { return }
        self.ensureExtras().droppedRequestTrailers = self.parser.connectionHeaderNames(in: raw).union(identity)
    }
}

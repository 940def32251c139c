/// Parameters for rewriting a request head for a backend.
///
/// The buffers must outlive the call that uses them.
package struct RequestRewrite {
    /// The client that sent the request.
    ///
    /// Forwarding headers are replaced, unless they come from a trusted proxy; then this hop is appended.
    package var client: RequestClient
    /// The client's address: `203.0.113.7`, or IPv6 without brackets.
    package var clientAddress: UnsafeRawBufferPointer
    /// The address of the direct peer: the client or a trusted proxy.
    package var peerAddress: UnsafeRawBufferPointer
    /// The host from a trusted proxy's Forwarded header; may be empty.
    package var forwardedHost = UnsafeRawBufferPointer(start: nil, count: 0)
    package var cookieEdit = CookieEdit.none
    /// The name of an additional proxy-owned cookie to remove; may be empty.
    package var internalCookie = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The Via value to append, such as `1.1 apus`; may be empty.
    package var via: UnsafeRawBufferPointer
    /// The CDN-Loop token to append, if any.
    package var loopToken: CDNLoopToken?
    /// The new `traceparent` value; empty keeps the request's.
    package var traceParent = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Whether the request's `tracestate` is removed with its `traceparent`, since it does not belong to the new trace.
    package var dropsTraceState = false
    /// The new Max-Forwards value; nil keeps the request's.
    package var maxForwards: UInt64?
    /// The Host value to send if an HTTP/1.0 request has no Host header.
    package var fallbackHost: UnsafeRawBufferPointer
    /// Whether the backend is asked to close the connection afterwards.
    package var closeUpstream: Bool
    /// Whether Expect is removed, since the client was already told to send its body.
    package var dropsExpect = false
    /// The edits that the matched route makes to the request, if any.
    package var changes: RequestChanges?
    /// The value of X-Forwarded-Client-Cert; empty for none.
    package var clientCertificate: UnsafeRawBufferPointer

    package init(
        client: RequestClient,
        clientAddress: UnsafeRawBufferPointer,
        via: UnsafeRawBufferPointer,
        fallbackHost: UnsafeRawBufferPointer,
        closeUpstream: Bool = false,
        clientCertificate: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
    ) {
        self.client = client
        self.clientAddress = clientAddress
        self.peerAddress = clientAddress
        self.via = via
        self.fallbackHost = fallbackHost
        self.closeUpstream = closeUpstream
        self.clientCertificate = clientCertificate
    }
}

extension RequestRewrite {
    fileprivate var editsCookies: Bool {
        if case .none = self.cookieEdit { !self.internalCookie.isEmpty } else { true }
    }

    /// The headers to remove when `traceparent` is replaced.
    fileprivate var replacedTraceHeaders: KnownHeaderSet {
        self.dropsTraceState ? KnownHeaderSet(.traceParent, .traceState) : KnownHeaderSet(.traceParent)
    }

    fileprivate func writeTraceParent(to writer: inout ByteWriter) {
        writer.write("traceparent: ")
        writer.write(self.traceParent)
        writer.write("\r\n")
    }
}

extension HeadParser {
    /// An upper bound, in bytes, of what `writeRequest` writes for the last request.
    package func maxRewrittenRequestSize(_ rewrite: RequestRewrite) -> Int {
        // 480 bytes cover the added header names, separators, numbers and trace context, which total less than 410.
        let edited = rewrite.editsCookies ? headLength : 0
        // An edited Cookie header may gain a space after each semicolon.
        return headLength + edited + 2 * results.pointee.request.authority.count + 2 * rewrite.clientAddress.count
            + 2 * rewrite.peerAddress.count + rewrite.forwardedHost.count + rewrite.via.count
            + rewrite.fallbackHost.count + rewrite.clientCertificate.count + (rewrite.loopToken?.length ?? 0) + 480
            + (rewrite.changes?.maxAddedBytes ?? 0)
    }

    /// Serializes the last parsed request as HTTP/1.1 for a backend and returns its length.
    ///
    /// Converts the target to origin form, removes hop-by-hop headers (RFC 9110, section 7.6.1), normalizes framing,
    /// and sets X-Forwarded-For, -Proto, -Host, -Port, X-Real-IP and CDN-Loop.
    ///
    /// - Precondition: `bytes` is the input of the last complete `parseRequest`, and `target` holds at least
    ///   `maxRewrittenRequestSize` bytes.
    package func writeRequest(
        _ bytes: UnsafeRawBufferPointer,
        _ rewrite: RequestRewrite,
        into target: UnsafeMutableRawBufferPointer
    ) -> Int {
        precondition(target.count >= maxRewrittenRequestSize(rewrite) && bytes.count >= headLength, "buffer too small")
        guard let base = bytes.baseAddress, let start = target.baseAddress else { return 0 }
        let (head, summary) = (results.pointee.request, results.pointee.summary)
        var writer = ByteWriter(start, capacity: target.count)
        let isPeerTrusted = !rewrite.client.trustedHeaders.isEmpty
        var dropped =
            isPeerTrusted ? headersDroppedForTrustedProxy(rewrite) : Self.hopByHopHeaders.union(.forwardingHeaders)
        let editsCookies = rewrite.editsCookies
        if editsCookies { dropped.insert(.cookie) }
        let changes = rewrite.changes
        let overridesHost = changes?.host.isEmpty == false
        let replacesHost = head.targetForm == .absolute || !head.hasHost || overridesHost
        if replacesHost { dropped.insert(.host) }
        if !summary.contentLengthIsCanonical { dropped.insert(.contentLength) }
        // An HTTP/1.0 client cannot receive 100 Continue (RFC 9110, section 10.1.1), so do not request it.
        if head.minorVersion == 0 || rewrite.dropsExpect { dropped.insert(.expect) }
        if rewrite.maxForwards != nil { dropped.insert(.maxForwards) }
        let isTraced = !rewrite.traceParent.isEmpty
        if isTraced { dropped = dropped.union(rewrite.replacedTraceHeaders) }
        let from = writeRequestLine(&writer, base, head, changes: changes, isCopied: !replacesHost)
        if replacesHost {
            writer.write("Host: ")
            if overridesHost {
                changes?.host.withUnsafeBytes { writer.write($0) }
            } else if head.targetForm == .absolute {
                writer.write(head.authority, of: base)
            } else {
                writer.write(rewrite.fallbackHost)
            }
            writer.write("\r\n")
        }
        copyHeaders(&writer, base, from: from, dropping: dropped, changes: changes?.headers)
        let keepsCookies = changes?.headers?.droppedKnownHeaders.contains(.cookie) != true
        if editsCookies, keepsCookies {
            writeCookies(&writer, base, rewrite.cookieEdit, removing: rewrite.internalCookie)
        }
        if head.framing == .chunked {
            writer.write("Transfer-Encoding: chunked\r\n")
        } else if summary.hasContentLength, !summary.contentLengthIsCanonical {
            writer.write("Content-Length: ")
            writer.write(decimal: summary.contentLength)
            writer.write("\r\n")
        }
        if let maxForwards = rewrite.maxForwards {
            writer.write("Max-Forwards: ")
            writer.write(decimal: maxForwards)
            writer.write("\r\n")
        }
        let without = changes?.headers?.droppedKnownHeaders
        if changes != nil || isPeerTrusted {
            writeForwarded(&writer, base, head, rewrite, without: without ?? KnownHeaderSet())
        } else {
            writeForwarded(&writer, base, head, rewrite)
        }
        if without?.contains(.cdnLoop) != true { rewrite.loopToken?.write(to: &writer) }
        if isTraced, without?.contains(.traceParent) != true { rewrite.writeTraceParent(to: &writer) }
        if !rewrite.via.isEmpty, without?.contains(.via) != true {
            writer.write("Via: ")
            writer.write(rewrite.via)
            writer.write("\r\n")
        }
        writer.write(rewrite.closeUpstream ? "Connection: close\r\n\r\n" : "\r\n")
        return writer.count
    }

    /// Writes the request line unless it can be copied with the headers.
    ///
    /// Returns the offset to copy from.
    @inline(__always)
    private func writeRequestLine(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ head: RequestHead,
        changes: RequestChanges?,
        isCopied: Bool
    ) -> Int {
        let firstHeader = results.pointee.firstHeaderOffset
        if let changes, changes.path != nil || changes.query != nil, head.targetForm != .asterisk {
            writeRequestLine(&writer, base, head, changes)
            return firstHeader
        }
        let canCopy = isCopied && base[octet: firstHeader &- 3] == Octet.zero &+ 1
        guard !canCopy else { return results.pointee.startLineOffset }
        writer.write(head.methodName, of: base)
        writer.write(" ")
        if head.path.isEmpty {
            // OPTIONS in absolute form without a path targets the whole server (RFC 9112, section 3.2.4).
            writer.write(head.method == .options && !head.hasQuery ? "*" : "/")
        }
        writer.write(base + head.path.offset, count: head.target.end &- head.path.offset)
        writer.write(" HTTP/1.1\r\n")
        return firstHeader
    }

    /// Writes the request line with a rewritten path or query.
    @inline(never)
    private func writeRequestLine(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ head: RequestHead,
        _ changes: RequestChanges
    ) {
        writer.write(head.methodName, of: base)
        writer.write(" ")
        if let path = changes.path {
            path.forEachSlice(of: head.path.slice(of: base)) { writer.write($0) }
        } else if head.path.isEmpty {
            writer.write("/")
        } else {
            writer.write(head.path, of: base)
        }
        if let query = changes.query {
            if !query.isEmpty { writer.write("?") }
            query.withUnsafeBytes { writer.write($0) }
        } else {
            writer.write(base + head.path.end, count: head.target.end &- head.path.end)
        }
        writer.write(" HTTP/1.1\r\n")
    }

    /// Writes the forwarding headers on the slow path: the route edits headers or the peer is a trusted proxy.
    @inline(never)
    private func writeForwarded(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ head: RequestHead,
        _ rewrite: RequestRewrite,
        without dropped: KnownHeaderSet
    ) {
        if !dropped.contains(.xForwardedFor) {
            writer.write("X-Forwarded-For: ")
            let hasValues = writeTrustedHeaderValues(of: .xForwardedFor, &writer, base, rewrite)
            // A proxy may report its client only in Forwarded or X-Real-IP.
            if !hasValues, !rewrite.clientAddress.elementsEqual(rewrite.peerAddress) {
                writer.write(rewrite.clientAddress)
                writer.write(", ")
            }
            writer.write(rewrite.peerAddress)
            writer.write("\r\n")
        }
        if !rewrite.client.trustedHeaders.isEmpty, !dropped.contains(.forwarded) {
            writeForwarded(&writer, base, rewrite)
        }
        func isMissing(_ header: KnownHeader) -> Bool {
            !dropped.contains(header) && !(rewrite.client.trusts(header) && hasHeader(header))
        }
        if isMissing(.xForwardedProto) {
            writer.write(rewrite.client.isSecure ? "X-Forwarded-Proto: https\r\n" : "X-Forwarded-Proto: http\r\n")
        }
        let host = rewrite.forwardedHost.isEmpty ? head.authority.slice(of: base) : rewrite.forwardedHost
        if isMissing(.xForwardedHost), !host.isEmpty {
            writer.write("X-Forwarded-Host: ")
            writer.write(host)
            writer.write("\r\n")
        }
        if isMissing(.xForwardedPort) {
            writer.write("X-Forwarded-Port: ")
            writeForwardedPort(&writer, base, head, rewrite.client)
            writer.write("\r\n")
        }
        if isMissing(.xRealIP) {
            writer.write("X-Real-IP: ")
            writer.write(rewrite.clientAddress)
            writer.write("\r\n")
        }
        if !dropped.contains(.xForwardedPrefix) { writeForwardedPrefix(&writer, base, rewrite) }
        if !rewrite.clientCertificate.isEmpty, !dropped.contains(.xForwardedClientCert) {
            writer.write("X-Forwarded-Client-Cert: ")
            writer.write(rewrite.clientCertificate)
            writer.write("\r\n")
        }
    }

    /// Writes the forwarding headers that describe the client and this hop.
    @inline(__always)
    private func writeForwarded(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ head: RequestHead,
        _ rewrite: RequestRewrite
    ) {
        writer.write("X-Forwarded-For: ")
        writer.write(rewrite.clientAddress)
        writer.write(rewrite.client.isSecure ? "\r\nX-Forwarded-Proto: https" : "\r\nX-Forwarded-Proto: http")
        if !head.authority.isEmpty {
            writer.write("\r\nX-Forwarded-Host: ")
            writer.write(head.authority, of: base)
        }
        writer.write("\r\nX-Forwarded-Port: ")
        writeForwardedPort(&writer, base, head, rewrite.client)
        writer.write("\r\nX-Real-IP: ")
        writer.write(rewrite.clientAddress)
        if !rewrite.clientCertificate.isEmpty {
            writer.write("\r\nX-Forwarded-Client-Cert: ")
            writer.write(rewrite.clientCertificate)
        }
        writer.write("\r\n")
    }

    /// Writes the requested port: from a trusted proxy, else from Host, else the scheme's default.
    @inline(__always)
    private func writeForwardedPort(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ head: RequestHead,
        _ client: RequestClient
    ) {
        let reportedPort = client.requestedPort | client.forwardedHostPort
        if reportedPort != 0 {
            writer.write(decimal: UInt64(client.requestedPort != 0 ? client.requestedPort : client.forwardedHostPort))
        } else if head.port.count > 0 {
            writer.write(head.port, of: base)
        } else {
            writer.write(client.defaultPortForScheme)
        }
    }
}

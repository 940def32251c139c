/// The body framing of the response sent to the client.
package enum DownstreamFraming: Sendable {
    /// Keeps the backend's framing: Content-Length or chunked.
    case asIs
    /// Chunks a close-delimited backend body for an HTTP/1.1 client.
    case chunked
    /// Close-delimited, for a body of unknown length sent to an HTTP/1.0 client.
    case untilClose
    /// No body: responses to HEAD, 1xx, 204 and 304.
    ///
    /// Content-Length is kept where allowed.
    case noBody
}

/// The Connection header to send to the client.
package enum DownstreamConnectionHeader: Sendable {
    case none
    /// Sends `Connection: close`.
    case close
    /// Sends `Connection: keep-alive`, for HTTP/1.0 clients.
    case keepAlive
}

extension HeadParser {
    /// The backend's headers in the output of the last `writeResponse`, if that call listed them.
    ///
    /// They precede all added headers. HTTP/2 and HTTP/3 send them from this table instead of parsing them again.
    package var copiedHeaders: UnsafeBufferPointer<HeaderField> {
        UnsafeBufferPointer(
            start: lastParseResults.pointee.copiedHeaders,
            count: lastParseResults.pointee.copiedHeaderCount
        )
    }

    /// Empties ``copiedHeaders``, which is required after any change to the written head except an added last line.
    package func forgetCopiedHeaders() { lastParseResults.pointee.copiedHeaderCount = 0 }

    /// An upper bound, in bytes, of what `writeResponse` writes for the last response.
    package func maxRewrittenResponseSize(
        changes: HeaderEdits? = nil,
        hstsHeader: UnsafeRawBufferPointer? = nil
    ) -> Int {
        // Reserve 128 bytes for the headers that the proxy itself may add, which take at most 115 bytes.
        headLength + 128 + (changes?.appendedHeaderLines.count ?? 0) + (hstsHeader?.count ?? 0)
    }

    /// Serializes the last parsed response as HTTP/1.1 for a client and returns its length.
    ///
    /// Removes hop-by-hop headers (RFC 9110, section 7.6.1) and applies the route's `changes`. 1xx and 204 never get
    /// framing headers (RFC 9110, section 8.6; RFC 9112, section 6.1). A non-nil `hstsHeader` replaces the
    /// backend's Strict-Transport-Security value.
    ///
    /// - Precondition: `bytes` is the input of the last complete `parseResponse`, and `target` holds at least
    ///   `maxRewrittenResponseSize` bytes.
    package func writeResponse(
        _ bytes: UnsafeRawBufferPointer,
        framing: DownstreamFraming,
        connection: DownstreamConnectionHeader,
        changes: HeaderEdits? = nil,
        hstsHeader: UnsafeRawBufferPointer? = nil,
        listsCopiedHeaders: Bool = false,
        into target: UnsafeMutableRawBufferPointer
    ) -> Int {
        let bound = maxRewrittenResponseSize(changes: changes, hstsHeader: hstsHeader)
        precondition(target.count >= bound && bytes.count >= headLength, "response head buffer too small")
        guard let base = bytes.baseAddress, let start = target.baseAddress else { return 0 }
        let head = lastParseResults.pointee.response
        let summary = lastParseResults.pointee.summary
        let mayBeFramed = head.status >= 200 && head.status != 204
        let hasLength = summary.hasContentLength && mayBeFramed && (framing == .asIs || framing == .noBody)
        let isChunked = mayBeFramed && (framing == .chunked || (framing == .asIs && head.framing == .chunked))
        var writer = ByteWriter(start, capacity: target.count)
        var dropped = Self.hopByHopHeaders
        if !hasLength || !summary.contentLengthIsCanonical { dropped.insert(.contentLength) }
        if !isChunked { dropped.insert(.trailer) }
        if hstsHeader != nil { dropped.insert(.strictTransportSecurity) }
        // A 426 must keep Upgrade to name the required protocol (RFC 9110, section 15.5.22).
        let requiresUpgrade = head.status == 426 && summary.hasUpgradeHeader
        if requiresUpgrade { dropped.remove(.upgrade) }
        let from = writeStatusLineIfChanged(&writer, base, head)
        forgetCopiedHeaders()
        copyHeaders(
            &writer,
            base,
            from: from,
            dropping: dropped,
            changes: changes,
            listsCopiedHeaders: listsCopiedHeaders
        )
        if isChunked {
            writer.write("Transfer-Encoding: chunked\r\n")
        } else if hasLength, !summary.contentLengthIsCanonical {
            writer.write("Content-Length: ")
            writer.write(decimal: summary.contentLength)
            writer.write("\r\n")
        }
        if let hstsHeader {
            writer.write("Strict-Transport-Security: ")
            writer.write(hstsHeader)
            writer.write("\r\n")
        }
        if requiresUpgrade { writer.write("Connection: Upgrade\r\n") }
        switch connection {
        case .none: writer.write("\r\n")
        case .close: writer.write("Connection: close\r\n\r\n")
        case .keepAlive: writer.write("Connection: keep-alive\r\n\r\n")
        }
        return writer.count
    }

    /// Writes the status line, unless it is unchanged and can be copied with the headers.
    ///
    /// Returns the offset in the original head at which copying starts.
    @inline(__always)
    private func writeStatusLineIfChanged(_ writer: inout ByteWriter, _ base: UnsafeRawPointer, _ head: ResponseHead)
        -> Int
    {
        let versionLength = 8
        let canCopy = base[octet: versionLength &- 1] == Octet.zero &+ 1 && base[octet: 12] == Octet.space
        guard !canCopy else { return 0 }
        writer.write("HTTP/1.1")
        writer.write(base + versionLength, count: 4)
        writer.write(" ")
        writer.write(head.reason, of: base)
        writer.write("\r\n")
        return lastParseResults.pointee.firstHeaderOffset
    }
}

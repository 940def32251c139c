/// Passes on a trusted proxy's forwarding headers, appending the proxy's own address.
extension HeadParser {
    /// The headers not copied from a trusted proxy's request: hop-by-hop, regenerated, or possibly spoofed by its
    /// client.
    @inline(never)
    func headersDroppedForTrustedProxy(_ rewrite: RequestHeadRewriteOptions) -> KnownHeaderSet {
        var headers = Self.hopByHopHeaders
        headers.insert(.xForwardedFor)
        headers.insert(.forwarded)
        headers.insert(.xForwardedUnderscored)
        if !rewrite.client.trusts(.xForwardedHost) { headers.insert(.xForwardedHost) }
        if !rewrite.client.trusts(.xForwardedOther) { headers.insert(.xForwardedOther) }
        if !rewrite.client.trusts(.xForwardedPort) { headers.insert(.xForwardedPort) }
        if !rewrite.client.trusts(.xRealIP) { headers.insert(.xRealIP) }
        if !rewrite.client.trusts(.xForwardedClientCert) { headers.insert(.xForwardedClientCert) }
        let hasPrefix = rewrite.changes?.strippedPrefix.isEmpty == false
        if hasPrefix || !rewrite.client.trusts(.xForwardedPrefix) { headers.insert(.xForwardedPrefix) }
        return headers
    }

    /// Writes `Forwarded` if a trusted proxy uses it, and appends a `for=` element with that proxy's address.
    ///
    /// Unless the whole header is trusted, it is reduced to the values that were taken from it.
    func writeForwardedHeader(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ rewrite: RequestHeadRewriteOptions
    ) {
        if !writeTrustedHeaderValues(of: .forwarded, &writer, base, rewrite, prefix: "Forwarded: ") {
            guard rewrite.client.isFromForwardedHeader else { return }
            writer.write("Forwarded: ")
            writer.writeForParameter(rewrite.clientAddress)
            writer.write(rewrite.client.isSecure ? ";proto=https" : ";proto=http")
            if !rewrite.forwardedHost.isEmpty {
                writer.write(";host=\"")
                writer.write(rewrite.forwardedHost)
                writer.write("\"")
            }
            writer.write(", ")
        }
        writer.writeForParameter(rewrite.peerAddress)
        writer.write("\r\n")
    }

    /// Writes X-Forwarded-Prefix: any prefix stripped by an earlier proxy, followed by the one this route strips.
    func writeForwardedPrefix(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ rewrite: RequestHeadRewriteOptions
    ) {
        guard let prefix = rewrite.changes?.strippedPrefix, !prefix.isEmpty else { return }
        writer.write("X-Forwarded-Prefix: ")
        if rewrite.client.trusts(.xForwardedPrefix), let index = firstIndex(of: .xForwardedPrefix) {
            var value = lastParseResults.pointee.headers[index].value
            while !value.isEmpty, base[octet: value.end - 1] == Octet.slash { value.length -= 1 }
            writer.write(value, of: base)
        }
        prefix.withUnsafeBytes { writer.write($0) }
        writer.write("\r\n")
    }

    /// Writes the values that a trusted proxy sent in a forwarding header, each followed by a comma so that one can be appended.
    ///
    /// Returns whether any were written.
    func writeTrustedHeaderValues(
        of header: KnownHeader,
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ options: RequestHeadRewriteOptions,
        prefix: StaticString = ""
    ) -> Bool {
        guard options.client.trusts(header) else { return false }
        var isFirst = true
        for index in 0..<headerCount where lastParseResults.pointee.headers[index].knownHeader == header {
            let value = lastParseResults.pointee.headers[index].value
            guard !value.isEmpty else { continue }
            if isFirst { writer.write(prefix) }
            isFirst = false
            writer.write(value, of: base)
            writer.write(", ")
        }
        return !isFirst
    }

    private func firstIndex(of knownHeader: KnownHeader) -> Int? {
        (0..<headerCount).first { header($0).knownHeader == knownHeader }
    }
}

extension ByteWriter {
    /// Writes the `for` parameter of a `Forwarded` element (RFC 7239, section 6).
    fileprivate mutating func writeForParameter(_ address: UnsafeRawBufferPointer) {
        let isIPv6 = address.contains(Octet.colon)
        write(isIPv6 ? "for=\"[" : "for=")
        write(address)
        if isIPv6 { write("]\"") }
    }
}

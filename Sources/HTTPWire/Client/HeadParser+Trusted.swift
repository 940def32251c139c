/// Passes on a trusted proxy's forwarding headers, appending the proxy's own address.
extension HeadParser {
    /// The headers not copied from a trusted proxy's request: hop-by-hop, regenerated, or possibly spoofed by its
    /// client.
    @inline(never)
    func headersDroppedForTrustedProxy(_ rewrite: RequestRewrite) -> KnownHeaderSet {
        var headers = Self.hopByHopHeaders
        headers.insert(.xForwardedFor)
        headers.insert(.forwarded)
        headers.insert(.xForwardedUnderscored)
        if !rewrite.client.trusts(.xForwardedPort) { headers.insert(.xForwardedPort) }
        if !rewrite.client.trusts(.xRealIP) { headers.insert(.xRealIP) }
        if !rewrite.client.trusts(.xForwardedClientCert) { headers.insert(.xForwardedClientCert) }
        let hasPrefix = rewrite.changes?.strippedPrefix.isEmpty == false
        if hasPrefix || !rewrite.client.trusts(.xForwardedPrefix) { headers.insert(.xForwardedPrefix) }
        return headers
    }

    /// Writes Forwarded with this hop appended, if the request has that header.
    func writeForwarded(_ writer: inout ByteWriter, _ base: UnsafeRawPointer, _ rewrite: RequestRewrite) {
        guard writeTrustedHeaderValues(of: .forwarded, &writer, base, rewrite, before: "Forwarded: ") else { return }
        let isIPv6 = rewrite.peerAddress.contains(Octet.colon)
        writer.write(isIPv6 ? "for=\"[" : "for=")
        writer.write(rewrite.peerAddress)
        writer.write(isIPv6 ? "]\"\r\n" : "\r\n")
    }

    /// Writes X-Forwarded-Prefix: any prefix stripped by an earlier proxy, followed by the one this route strips.
    func writeForwardedPrefix(_ writer: inout ByteWriter, _ base: UnsafeRawPointer, _ rewrite: RequestRewrite) {
        guard let prefix = rewrite.changes?.strippedPrefix, !prefix.isEmpty else { return }
        writer.write("X-Forwarded-Prefix: ")
        if rewrite.client.trusts(.xForwardedPrefix), let index = firstIndex(of: .xForwardedPrefix) {
            var value = results.pointee.headers[index].value
            while !value.isEmpty, base[octet: value.end - 1] == Octet.slash { value.length -= 1 }
            writer.write(value, of: base)
        }
        prefix.withUnsafeBytes { writer.write($0) }
        writer.write("\r\n")
    }

    /// Writes all values of a trusted header, each followed by a comma.
    ///
    /// Returns whether any were written.
    func writeTrustedHeaderValues(
        of known: KnownHeader,
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ rewrite: RequestRewrite,
        before: StaticString = ""
    ) -> Bool {
        guard rewrite.client.trusts(known) else { return false }
        var isFirst = true
        for index in 0..<headerCount where results.pointee.headers[index].knownHeader == known {
            let value = results.pointee.headers[index].value
            guard !value.isEmpty else { continue }
            if isFirst { writer.write(before) }
            isFirst = false
            writer.write(value, of: base)
            writer.write(", ")
        }
        return !isFirst
    }

    private func firstIndex(of known: KnownHeader) -> Int? {
        (0..<headerCount).first { header($0).knownHeader == known }
    }
}

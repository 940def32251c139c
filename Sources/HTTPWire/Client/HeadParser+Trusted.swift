/// Passes on a trusted proxy's forwarding headers, appending the proxy's own address.
extension HeadParser {
    /// The headers not copied from a trusted proxy's request: hop-by-hop, regenerated, or possibly spoofed by its
    /// client.
    @inline(never)
    func trustedDropped(_ rewrite: RequestRewrite) -> KnownHeaderSet {
        var fields = Self.hopByHop
        fields.insert(.xForwardedFor)
        fields.insert(.forwarded)
        fields.insert(.xForwardedUnderscored)
        if !rewrite.client.believes(.xForwardedPort) { fields.insert(.xForwardedPort) }
        if !rewrite.client.believes(.xRealIP) { fields.insert(.xRealIP) }
        if !rewrite.client.believes(.xForwardedClientCert) { fields.insert(.xForwardedClientCert) }
        let hasPrefix = rewrite.changes?.prefix.isEmpty == false
        if hasPrefix || !rewrite.client.believes(.xForwardedPrefix) { fields.insert(.xForwardedPrefix) }
        return fields
    }

    /// Writes Forwarded with this hop appended, if the request has that header.
    func writeHop(_ writer: inout ByteWriter, _ base: UnsafeRawPointer, _ rewrite: RequestRewrite) {
        guard writeValues(of: .forwarded, &writer, base, rewrite, before: "Forwarded: ") else { return }
        let isIPv6 = rewrite.peerAddress.contains(Octet.colon)
        writer.write(isIPv6 ? "for=\"[" : "for=")
        writer.write(rewrite.peerAddress)
        writer.write(isIPv6 ? "]\"\r\n" : "\r\n")
    }

    /// Writes X-Forwarded-Prefix: any prefix stripped by an earlier proxy, followed by the one this route strips.
    func writePrefix(_ writer: inout ByteWriter, _ base: UnsafeRawPointer, _ rewrite: RequestRewrite) {
        guard let prefix = rewrite.changes?.prefix, !prefix.isEmpty else { return }
        writer.write("X-Forwarded-Prefix: ")
        if rewrite.client.believes(.xForwardedPrefix), let index = firstIndex(of: .xForwardedPrefix) {
            var value = results.pointee.fields[index].value
            while !value.isEmpty, base[octet: value.end - 1] == Octet.slash { value.length -= 1 }
            writer.write(value, of: base)
        }
        prefix.withUnsafeBytes { writer.write($0) }
        writer.write("\r\n")
    }

    /// Writes all values of a trusted header, each followed by a comma.
    ///
    /// Returns whether any were written.
    func writeValues(
        of known: KnownHeader,
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        _ rewrite: RequestRewrite,
        before: StaticString = ""
    ) -> Bool {
        guard rewrite.client.believes(known) else { return false }
        var isFirst = true
        for index in 0..<fieldCount where results.pointee.fields[index].known == known {
            let value = results.pointee.fields[index].value
            guard !value.isEmpty else { continue }
            if isFirst { writer.write(before) }
            isFirst = false
            writer.write(value, of: base)
            writer.write(", ")
        }
        return !isFirst
    }

    private func firstIndex(of known: KnownHeader) -> Int? { (0..<fieldCount).first { field($0).known == known } }
}

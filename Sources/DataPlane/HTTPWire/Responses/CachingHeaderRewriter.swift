/// Rewrites the caching headers of a response head, including those that CDNs prefer to `Cache-Control` (RFC 9213).
package enum CachingHeaderRewriter {
    /// Returns the head of a response that no cache may store.
    package static func forbiddingAllCaches(_ head: UnsafeRawBufferPointer) -> [UInt8] {
        self.replacingCachingHeaders(
            in: head,
            alsoRemoving: ["expires"],
            with: Array("Cache-Control: no-store\r\n".utf8)
        )
    }

    /// Returns the head of a response that only the browser may store.
    package static func forbiddingSharedCaches(_ head: UnsafeRawBufferPointer) -> [UInt8] {
        let browserDirectives = self.directives(ofHeader: "cache-control", in: head).filter {
            let directive = $0.lowercased()
            return directive != "public" && directive != "private" && !directive.hasPrefix("s-maxage")
        }
        var lines = "Cache-Control: \((["private"] + browserDirectives).joined(separator: ", "))\r\n"
        // Keep the `content` directive of Surrogate-Control, because it tells a CDN to process Edge Side Includes.
        let processing = self.directives(ofHeader: "surrogate-control", in: head).filter {
            $0.lowercased().hasPrefix("content=")
        }
        if !processing.isEmpty { lines += "Surrogate-Control: no-store, \(processing.joined(separator: ", "))\r\n" }
        return self.replacingCachingHeaders(in: head, alsoRemoving: [], with: Array(lines.utf8))
    }

    private static func directives(ofHeader name: StaticString, in head: UnsafeRawBufferPointer) -> [String] {
        (HeaderLines.joinedValues(of: name, in: head) ?? []).split(separator: Octet.comma).map { directive in
            directive.withUnsafeBytes { String(decoding: LenientlyParsedHeader.trimmed($0), as: UTF8.self) }
        }
    }

    /// Replaces all caching headers with the serialized `lines`.
    private static func replacingCachingHeaders(
        in head: UnsafeRawBufferPointer,
        alsoRemoving names: [String],
        with lines: [UInt8]
    )
        -> [UInt8]
    {
        let removed = names + ["edge-control", "surrogate-control", "x-accel-expires"]
        var bytes = Array(head.dropLast(2))
        for line in HeaderLines(head).reversed() {
            let name = String(decoding: line.name, as: UTF8.self).lowercased()
            if name.hasSuffix("cache-control") || removed.contains(name) { bytes.removeSubrange(line.range) }
        }
        return bytes + lines + [Octet.carriageReturn, Octet.lineFeed]
    }
}

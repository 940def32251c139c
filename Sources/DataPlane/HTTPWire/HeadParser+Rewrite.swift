/// Shared code for rewriting requests and responses.
///
/// Adjacent unchanged lines are copied together.
extension HeadParser {
    /// The hop-by-hop headers, plus Transfer-Encoding, which is regenerated.
    @inline(__always)
    static var hopByHopHeaders: KnownHeaderSet {
        KnownHeaderSet(.connection, .keepAlive, .proxyConnection, .te, .upgrade, .transferEncoding)
    }

    /// Copies the last parsed head from `start` up to its empty line, omitting `dropped` headers and applying
    /// `changes`.
    ///
    /// `start` is at or before the first header. Added headers come last.
    @inline(__always)
    func copyHeaders(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        from start: Int,
        dropping dropped: KnownHeaderSet,
        changes: HeaderEdits? = nil,
        listsCopiedHeaders: Bool = false
    ) {
        let headers = lastParseResults.pointee.headers
        let needsSlowPath = lastParseResults.pointee.summary.connectionOptionCount > 0 || changes != nil
        var runStart = start
        for index in 0..<lastParseResults.pointee.headerCount {
            guard
                dropped.contains(headers[index].knownHeader)
                    || (needsSlowPath && shouldDropHeader(index, base, changes))
            else {
                if listsCopiedHeaders { listCopiedHeader(headers[index], movedBy: writer.count &- runStart) }
                continue
            }
            let line = headers[index].line
            writer.write(base + runStart, count: line.offset &- runStart)
            runStart = line.end
        }
        writer.write(base + runStart, count: lastParseResults.pointee.headLength &- 2 &- runStart)
        if let changes { changes.appendedHeaderLines.withUnsafeBytes { writer.write($0) } }
    }

    @inline(__always)
    private func listCopiedHeader(_ original: HeaderField, movedBy distance: Int) {
        var header: HeaderField = original
        header.name.start &+= UInt32(truncatingIfNeeded: distance)
        header.value.start &+= UInt32(truncatingIfNeeded: distance)
        header.line.start &+= UInt32(truncatingIfNeeded: distance)
        lastParseResults.pointee.copiedHeaders[lastParseResults.pointee.copiedHeaderCount] = header
        lastParseResults.pointee.copiedHeaderCount &+= 1
    }

    /// Whether a header is listed in Connection or removed by the route.
    @inline(never)
    private func shouldDropHeader(_ index: Int, _ base: UnsafeRawPointer, _ changes: HeaderEdits?) -> Bool {
        if isListedInConnectionHeader(index, base) { return true }
        return changes?.dropsHeader(lastParseResults.pointee.headers[index], of: base) ?? false
    }

    /// The header names listed in the last parsed head's Connection headers.
    package func namesListedInConnectionHeader(in bytes: UnsafeRawBufferPointer) -> HeaderNameSet {
        HeaderNameSet(
            (0..<lastParseResults.pointee.summary.connectionOptionCount).map { connectionOptions[$0].slice(of: bytes) }
        )
    }

    /// Whether Connection marks a header as hop-by-hop.
    ///
    /// Framing, routing and Expect headers are exempt. So are forwarding headers: some proxies pass a client's
    /// Connection through, which must not strip the headers they add.
    @inline(never)
    func isListedInConnectionHeader(_ index: Int, _ base: UnsafeRawPointer) -> Bool {
        let header = lastParseResults.pointee.headers[index]
        switch header.knownHeader {
        case .host, .contentLength, .transferEncoding, .expect, .cdnLoop: return false
        case let known where KnownHeaderSet.forwardingHeaders.contains(known): return false
        default: break
        }
        let name = UnsafeRawBufferPointer(start: base + header.name.offset, count: header.name.count)
        for option in 0..<lastParseResults.pointee.summary.connectionOptionCount {
            let range = connectionOptions[option]
            let text = UnsafeRawBufferPointer(start: base + range.offset, count: range.count)
            if ASCII.equalsIgnoringCase(name, text) { return true }
        }
        return false
    }
}

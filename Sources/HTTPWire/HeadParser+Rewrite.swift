/// Shared code for rewriting requests and responses.
///
/// Adjacent unchanged lines are copied together.
extension HeadParser {
    /// The hop-by-hop headers, plus Transfer-Encoding, which is regenerated.
    @inline(__always)
    static var hopByHop: KnownHeaderSet {
        KnownHeaderSet(.connection, .keepAlive, .proxyConnection, .te, .upgrade, .transferEncoding)
    }

    /// Copies the last parsed head from `start` up to its empty line, omitting `dropped` headers and applying
    /// `changes`.
    ///
    /// `start` is at or before the first header. Added headers come last.
    @inline(__always)
    func copyFields(
        _ writer: inout ByteWriter,
        _ base: UnsafeRawPointer,
        from start: Int,
        dropping dropped: KnownHeaderSet,
        changes: HeaderEdits? = nil
    ) {
        let fields = results.pointee.fields
        let isUnusual = results.pointee.facts.connectionOptions > 0 || changes != nil
        var runStart = start
        for index in 0..<results.pointee.fieldCount {
            guard dropped.contains(fields[index].known) || (isUnusual && isLeftOut(index, base, changes)) else {
                continue
            }
            let line = fields[index].line
            writer.write(base + runStart, count: line.offset &- runStart)
            runStart = line.end
        }
        writer.write(base + runStart, count: results.pointee.headLength &- 2 &- runStart)
        if let changes { changes.lines.withUnsafeBytes { writer.write($0) } }
    }

    /// Whether a header is listed in Connection or removed by the route.
    @inline(never)
    private func isLeftOut(_ index: Int, _ base: UnsafeRawPointer, _ changes: HeaderEdits?) -> Bool {
        if isNamedByConnection(index, base) { return true }
        return changes?.drops(results.pointee.fields[index], of: base) ?? false
    }

    /// The header names listed in the last parsed head's Connection headers.
    package func connectionNames(in bytes: UnsafeRawBufferPointer) -> HeaderNameSet {
        HeaderNameSet((0..<results.pointee.facts.connectionOptions).map { connectionOptions[$0].slice(of: bytes) })
    }

    /// Whether Connection marks a header as hop-by-hop.
    ///
    /// Framing, routing and Expect headers are exempt. So are forwarding headers: some proxies pass a client's
    /// Connection through, which must not strip the headers they add.
    @inline(never)
    func isNamedByConnection(_ index: Int, _ base: UnsafeRawPointer) -> Bool {
        let field = results.pointee.fields[index]
        switch field.known {
        case .host, .contentLength, .transferEncoding, .expect, .cdnLoop: return false
        case let known where KnownHeaderSet.ofClients.contains(known): return false
        default: break
        }
        let name = UnsafeRawBufferPointer(start: base + field.name.offset, count: field.name.count)
        for option in 0..<results.pointee.facts.connectionOptions {
            let range = connectionOptions[option]
            let text = UnsafeRawBufferPointer(start: base + range.offset, count: range.count)
            if ASCII.equalsIgnoringCase(name, text) { return true }
        }
        return false
    }
}

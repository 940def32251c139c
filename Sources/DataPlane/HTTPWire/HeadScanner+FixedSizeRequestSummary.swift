/// The request line: `METHOD SP TARGET SP VERSION CRLF` (RFC 9112, section 3).
extension HeadScanner {
    /// Skips up to two empty lines before the request line.
    ///
    /// A server should ignore one (RFC 9112, section 2.2), and some clients send another after a body.
    @inline(__always)
    mutating func skipLeadingEmptyLines() throws(HeadScanError) {
        guard position < end else { throw .incomplete }
        if base[octet: position] == Octet.carriageReturn { try skipEmptyLines() }
    }

    @inline(never)
    private mutating func skipEmptyLines() throws(HeadScanError) {
        for _ in 0..<2 where base[octet: position] == Octet.carriageReturn {
            try consumeCRLF(orElse: .bareCarriageReturn)
            guard position < end else { throw .incomplete }
        }
        if base[octet: position] == Octet.carriageReturn { throw .failed(.emptyLinesBeforeRequest) }
    }

    /// Parses the request line.
    @inline(__always)
    mutating func parseRequestLine(_ head: inout RequestHead) throws(HeadScanError) {
        try parseMethod(&head)
        try parseTarget(&head)
        head.minorVersion = try parseVersion(orElse: .malformedVersion)
        guard position < end else { throw .incomplete }
        try consumeCRLF(orElse: .malformedVersion)
        if head.method == .connect { throw .failed(.connectUnsupported) }
    }

    /// Parses the method and the following space.
    @inline(__always)
    private mutating func parseMethod(_ head: inout RequestHead) throws(HeadScanError) {
        let start = position
        while position < end, ByteClass.isTokenByte(base[octet: position]) { position &+= 1 }
        guard position < end else { throw .incomplete }
        guard base[octet: position] == Octet.space, position > start else {
            throw .failed(base[octet: position] == Octet.lineFeed ? .bareLineFeed : .malformedMethod)
        }
        head.methodName = ByteRange(from: start, to: position)
        head.method = .lookUpName(in: base, at: start, length: position &- start, bufferEnd: end)
        position &+= 1
    }

    /// Parses the target and the following space.
    @inline(__always)
    private mutating func parseTarget(_ head: inout RequestHead) throws(HeadScanError) {
        let start = position
        while position < end, ByteClass.isPathByte(base[octet: position]) { position &+= 1 }
        var pathEnd = position
        while position < end, ByteClass.isRequestTargetByte(base[octet: position]) { position &+= 1 }
        guard position < end else { throw .incomplete }
        if base[octet: position] != Octet.space || position == start { pathEnd = try scanNonASCIITarget(from: start) }
        head.target = ByteRange(from: start, to: position)
        head.path = ByteRange(from: start, to: pathEnd)
        if pathEnd < position {
            head.hasQuery = true
            head.query = ByteRange(from: pathEnd &+ 1, to: position)
        }
        if base[octet: start] != Octet.slash { try parseNonOriginForm(&head) }
        position &+= 1
    }

    /// Parses a target with unescaped non-ASCII bytes, which many clients send, and returns the end of its path.
    ///
    /// The bytes must be valid UTF-8, because some parsers decode invalid sequences to a slash or a dot.
    @inline(never)
    private mutating func scanNonASCIITarget(from start: Int) throws(HeadScanError) -> Int {
        position = start
        while position < end, ByteClass.isRequestTargetByte(base[octet: position]) || base[octet: position] >= 0x80 {
            position &+= 1
        }
        guard position < end else { throw .incomplete }
        let stop = base[octet: position]
        if stop == Octet.lineFeed { throw .failed(.bareLineFeed) }
        let target = UnsafeRawBufferPointer(start: base + start, count: position &- start)
        guard stop == Octet.space, HeaderSyntax.isValidTarget(target) else {
            let isBlank = stop == Octet.space || stop == Octet.carriageReturn
            throw .failed(isBlank && HeaderSyntax.isUTF8(target) ? .malformedRequestLine : .malformedTarget)
        }
        return start &+ (target.firstIndex(of: Octet.questionMark) ?? target.count)
    }

    /// Parses a target in absolute form, or the asterisk form of OPTIONS.
    @inline(never)
    private func parseNonOriginForm(_ head: inout RequestHead) throws(HeadScanError) {
        // CONNECT uses the authority form. It is rejected at the end of the line regardless of its target.
        if head.method == .connect { return }
        let start = head.target.offset
        if base[octet: start] == Octet.asterisk, head.target.length == 1, head.method == .options {
            head.targetForm = .asterisk
            return
        }
        let authorityStart = start + schemeLength(at: start, to: head.path.end)
        var authorityEnd = authorityStart
        while authorityEnd < head.path.end, base[octet: authorityEnd] != Octet.slash { authorityEnd += 1 }
        let hostEnd = HostAndPortValidator.hostEnd(base, from: authorityStart, to: authorityEnd)
        guard authorityStart > start, hostEnd > authorityStart else { throw .failed(.malformedTarget) }
        head.targetForm = .absolute
        head.authority = ByteRange(from: authorityStart, to: authorityEnd)
        head.host = ByteRange(from: authorityStart, to: hostEnd)
        head.path = ByteRange(from: authorityEnd, to: head.path.end)
    }

    /// The length of `http://` or `https://` at an offset, else 0.
    private func schemeLength(at start: Int, to end: Int) -> Int {
        guard end - start >= 8 else { return 0 }
        let bytes = UnsafeRawBufferPointer(start: base + start, count: end - start)
        if ASCII.equals(UnsafeRawBufferPointer(rebasing: bytes[..<7]), "http://") { return 7 }
        return ASCII.equals(UnsafeRawBufferPointer(rebasing: bytes[..<8]), "https://") ? 8 : 0
    }
}

/// Request parsing (RFC 9112, sections 2 to 6).
extension HeadParser {
    /// Parses a request head at the start of `bytes`, skipping leading empty lines.
    ///
    /// After `.incomplete`, call again with more bytes appended; see `HeadScanProgress`. `request` and the headers are
    /// valid only after `.complete`.
    package func parseRequest(_ bytes: UnsafeRawBufferPointer, limits: HeadLimits) -> HeadParseResult {
        guard let base = bytes.baseAddress else { return .incomplete }
        reserveHeaderCapacity(limits.headerCount)
        var scanner = HeadScanner(base, to: min(bytes.count, limits.headerSize))
        do throws(HeadScanError) {
            var head = RequestHead()
            var summary = FramingHeaderSummary()
            try scanner.skipLeadingEmptyLines()
            let firstLine = scanner.position
            try scanner.parseRequestLine(&head)
            let firstHeader = scanner.position
            let count = try scanHeaders(&scanner, maxCount: limits.headerCount, isRequest: true, summary: &summary)
            try applyHeaderSummary(&head, summary, base)
            lastParseResults.pointee.request = head
            lastParseResults.pointee.summary = summary
            lastParseResults.pointee.headerCount = count
            lastParseResults.pointee.headLength = scanner.position
            lastParseResults.pointee.startLineOffset = firstLine
            lastParseResults.pointee.firstHeaderOffset = firstHeader
            return .complete(length: scanner.position)
        } catch {
            let outcome = parseResult(for: error, availableBytes: bytes.count, limits: limits)
            let isTargetTooLong =
                outcome == .failed(.headTooLarge) && endsInRequestTarget(bytes.prefix(limits.headerSize))
            return isTargetTooLong ? .failed(.targetTooLong) : outcome
        }
    }

    /// Whether the bytes end inside or just after the request target.
    private func endsInRequestTarget(_ bytes: Slice<UnsafeRawBufferPointer>) -> Bool {
        let line = bytes.drop { $0 == Octet.carriageReturn || $0 == Octet.lineFeed }
        return line.contains(Octet.space) && !line.contains(Octet.lineFeed)
    }

    /// Derives the host, framing and keep-alive state from the parsed headers.
    @inline(__always)
    private func applyHeaderSummary(
        _ head: inout RequestHead,
        _ summary: FramingHeaderSummary,
        _ base: UnsafeRawPointer
    )
        throws(HeadScanError)
    {
        let isHTTP11 = head.minorVersion != 0
        try resolveHost(&head, summary, base)
        if summary.transferCodingCount > 0 {
            try checkTransferEncoding(summary, isHTTP11: isHTTP11)
            head.framing = .chunked
        } else if summary.hasContentLength {
            head.framing = .length(summary.contentLength)
        }
        head.keepAlive = !summary.hasConnectionClose && (isHTTP11 || summary.hasConnectionKeepAlive)
        head.expectsContinue = summary.expectsContinue && isHTTP11
        head.hasUpgrade = summary.hasConnectionUpgrade && summary.hasUpgradeHeader && isHTTP11
        head.listsHopByHopHeaders = summary.connectionOptionCount > 0
        head.usesNTLMOrNegotiateAuth = summary.usesNTLMOrNegotiateAuth
    }

    /// Validates Host: at most one, and required in HTTP/1.1.
    ///
    /// An absolute-form authority overrides it (RFC 9112, section 3.2.2).
    @inline(__always)
    private func resolveHost(_ head: inout RequestHead, _ summary: FramingHeaderSummary, _ base: UnsafeRawPointer)
        throws(HeadScanError)
    {
        guard summary.hostHeaderIndex >= 0 else {
            if head.minorVersion != 0 { throw .failed(.missingHost) }
            return
        }
        let value = lastParseResults.pointee.headers[summary.hostHeaderIndex].value
        let hostEnd = HostAndPortValidator.hostEnd(base, from: value.offset, to: value.end)
        guard hostEnd >= 0 else { throw .failed(.malformedHost) }
        head.hostHeaderIndex = summary.hostHeaderIndex
        if head.targetForm != .absolute {
            head.authority = value
            head.host = ByteRange(from: value.offset, to: hostEnd)
        }
    }

    /// Accepts only `chunked` as a request's transfer coding (RFC 9112, sections 6.1 and 6.3).
    @inline(never)
    private func checkTransferEncoding(_ summary: FramingHeaderSummary, isHTTP11: Bool)
        throws(HeadScanError)
    {
        guard isHTTP11 else { throw .failed(.transferEncodingInHTTP10) }
        guard !summary.hasContentLength else { throw .failed(.contentLengthWithTransferEncoding) }
        guard summary.lastCodingIsChunked, summary.chunkedCodingCount == 1 else {
            throw .failed(.malformedTransferEncoding)
        }
        guard summary.transferCodingCount == 1 else { throw .failed(.transferCodingUnsupported) }
    }
}

/// Response parsing (RFC 9112, sections 4 and 6).
extension HeadParser {
    /// Parses a response head at the start of `bytes`.
    ///
    /// `requestMethod` determines whether a body follows.
    ///
    /// After `.incomplete`, call again with more bytes appended; see `HeadScanProgress`. `response` and the headers are
    /// valid only after `.complete`. Each interim (1xx) response is a separate head.
    package func parseResponse(
        _ bytes: UnsafeRawBufferPointer,
        limits: HeadLimits,
        requestMethod: Method
    ) -> HeadParseResult {
        guard let base = bytes.baseAddress else { return .incomplete }
        reserveHeaderCapacity(limits.headerCount)
        var scanner = HeadScanner(base, to: min(bytes.count, limits.headerSize))
        do throws(HeadScanError) {
            var head = ResponseHead()
            var summary = FramingHeaderSummary()
            try parseStatusLine(&scanner, &head)
            let firstHeader = scanner.position
            let count = try scanHeaders(&scanner, maxCount: limits.headerCount, isRequest: false, summary: &summary)
            try applyHeaderSummary(&head, summary, requestMethod)
            lastParseResults.pointee.response = head
            lastParseResults.pointee.summary = summary
            lastParseResults.pointee.headerCount = count
            lastParseResults.pointee.headLength = scanner.position
            lastParseResults.pointee.startLineOffset = 0
            lastParseResults.pointee.firstHeaderOffset = firstHeader
            return .complete(length: scanner.position)
        } catch {
            return parseResult(for: error, availableBytes: bytes.count, limits: limits)
        }
    }

    /// Parses `VERSION SP 3DIGIT [SP REASON] CRLF`.
    ///
    /// The space before an empty reason is optional.
    @inline(__always)
    private func parseStatusLine(_ scanner: inout HeadScanner, _ head: inout ResponseHead)
        throws(HeadScanError)
    {
        head.minorVersion = try scanner.parseVersion(orElse: .malformedStatusLine)
        let base = scanner.base
        for index in 0..<4 {
            guard scanner.position < scanner.end else { throw .incomplete }
            let byte = base[octet: scanner.position]
            guard index == 0 ? byte == Octet.space : ByteClass.isDigit(byte) else {
                throw .failed(byte == Octet.lineFeed ? .bareLineFeed : .malformedStatusLine)
            }
            if index > 0 { head.status = head.status &* 10 &+ Int(byte &- Octet.zero) }
            scanner.position &+= 1
        }
        guard head.status >= 100 else { throw .failed(.malformedStatusLine) }
        guard scanner.position < scanner.end else { throw .incomplete }
        if base[octet: scanner.position] == Octet.space {
            scanner.position &+= 1
            let start = scanner.position
            try scanner.skipToControlCharacter()
            head.reason = ByteRange(from: start, to: scanner.position)
        }
        try scanner.consumeCRLF(orElse: .malformedStatusLine)
    }

    /// Derives the framing and keep-alive state from the parsed headers (RFC 9112, section 6.3).
    @inline(__always)
    private func applyHeaderSummary(_ head: inout ResponseHead, _ summary: FramingHeaderSummary, _ method: Method)
        throws(HeadScanError)
    {
        let isHTTP11 = head.minorVersion != 0
        if summary.transferCodingCount > 0 { try checkTransferEncoding(summary, isHTTP11: isHTTP11) }
        if method == .head || head.status < 200 || head.status == 204 || head.status == 304 {
            head.framing = .none
        } else if summary.transferCodingCount > 0 {
            head.framing = .chunked
        } else if summary.hasContentLength {
            head.framing = .length(summary.contentLength)
        } else {
            head.framing = .untilClose
        }
        let wantsMore = !summary.hasConnectionClose && (isHTTP11 || summary.hasConnectionKeepAlive)
        head.keepAlive = wantsMore && head.framing != .untilClose
        head.hasUpgrade = summary.hasConnectionUpgrade && summary.hasUpgradeHeader
        head.listsHopByHopHeaders = summary.connectionOptionCount > 0
    }

    /// Accepts only `chunked` as a response's transfer coding.
    ///
    /// Other codings would require the TE request header, which is never sent to backends.
    @inline(never)
    private func checkTransferEncoding(_ summary: FramingHeaderSummary, isHTTP11: Bool)
        throws(HeadScanError)
    {
        guard isHTTP11 else { throw .failed(.transferEncodingInHTTP10) }
        guard !summary.hasContentLength else { throw .failed(.contentLengthWithTransferEncoding) }
        guard summary.lastCodingIsChunked, summary.chunkedCodingCount == 1, summary.transferCodingCount == 1 else {
            throw .failed(.malformedTransferEncoding)
        }
    }
}

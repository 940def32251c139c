/// Header parsing shared by requests and responses.
extension HeadParser {
    /// Parses the header lines and the final empty line, filling the header table and `summary`.
    ///
    /// - Returns: The number of headers.
    @inline(__always)
    func scanHeaders(
        _ caller: inout HeadScanner,
        limit: Int,
        isRequest: Bool,
        summary: inout HeaderSummary
    ) throws(HeadParseInterruption) -> Int {
        // Copy the scanner so that it stays in registers; the inout parameter would be written to memory at each step.
        var scanner = caller
        defer { caller = scanner }
        let headers = results.pointee.headers
        let base = scanner.base
        var count = 0
        while try !scanner.consumeEndOfHeaders() {
            var header = try scanner.parseHeaderLine()
            guard count < limit else { throw .failed(.tooManyHeaders) }
            header.knownHeader = .named(base, at: header.name.offset, length: header.name.count, end: scanner.end)
            switch header.knownHeader {
            case .contentLength: try summary.parseContentLength(base, header.value)
            case .transferEncoding: try summary.parseTransferEncoding(base, header.value)
            case .connection: try summary.parseConnection(base, header.value, options: connectionOptions)
            case .upgrade: summary.hasUpgradeHeader = true
            case .date: summary.hasDate = true
            case .cdnLoop: summary.hasCDNLoop = true
            case .maxForwards: summary.maxForwardsHeaderIndex = count
            case .host where isRequest:
                if summary.hostHeaderIndex >= 0 { throw .failed(.duplicateHost) }
                summary.hostHeaderIndex = count
            case .expect where isRequest:
                let value = UnsafeRawBufferPointer(start: base + header.value.offset, count: header.value.count)
                if ASCII.equals(value, "100-continue") { summary.expectsContinue = true }
            case .authorization where isRequest:
                let value = UnsafeRawBufferPointer(start: base + header.value.offset, count: header.value.count)
                if ConnectionAuthScheme.isUsed(by: value) { summary.usesConnectionAuth = true }
            default: break
            }
            headers[count] = header
            count &+= 1
        }
        return count
    }

    /// Converts a scanner interruption to a parse result.
    @inline(__always)
    func parseResult(of stop: HeadParseInterruption, available: Int, limits: HeadLimits) -> HeadParseResult {
        switch stop {
        case .failed(let error): .failed(error)
        // Scanning stops at the size limit, so a head that is still incomplete there is too large.
        case .incomplete: available >= limits.headerSize ? .failed(.headTooLarge) : .incomplete
        }
    }
}

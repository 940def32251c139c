/// Header parsing shared by requests and responses.
extension HeadParser {
    /// Parses the header lines and the final empty line, filling the header table and `summary`.
    ///
    /// - Returns: The number of headers.
    @inline(__always)
    func scanFields(
        _ caller: inout HeadScanner,
        limit: Int,
        isRequest: Bool,
        facts: inout HeaderSummary
    ) throws(HeadParseInterruption) -> Int {
        // A local copy stays in registers; the caller's would be written to memory at each step.
        var scanner = caller
        defer { caller = scanner }
        let fields = results.pointee.fields
        let base = scanner.base
        var count = 0
        while try !scanner.sectionEnd() {
            var field = try scanner.fieldLine()
            guard count < limit else { throw .failed(.tooManyFields) }
            field.known = .named(base, at: field.name.offset, length: field.name.count, end: scanner.end)
            switch field.known {
            case .contentLength: try facts.noteContentLength(base, field.value)
            case .transferEncoding: try facts.noteTransferEncoding(base, field.value)
            case .connection: try facts.noteConnection(base, field.value, options: connectionOptions)
            case .upgrade: facts.hasUpgradeField = true
            case .date: facts.hasDate = true
            case .cdnLoop: facts.hasLoopField = true
            case .maxForwards: facts.maxForwardsIndex = count
            case .host where isRequest:
                if facts.hostIndex >= 0 { throw .failed(.severalHosts) }
                facts.hostIndex = count
            case .expect where isRequest:
                let value = UnsafeRawBufferPointer(start: base + field.value.offset, count: field.value.count)
                if ASCII.equals(value, "100-continue") { facts.expectsContinue = true }
            case .authorization where isRequest:
                let value = UnsafeRawBufferPointer(start: base + field.value.offset, count: field.value.count)
                if ConnectionAuthScheme.isMeant(by: value) { facts.logsInConnection = true }
            default: break
            }
            fields[count] = field
            count &+= 1
        }
        return count
    }

    /// Converts a scanner interruption to a parse result.
    @inline(__always)
    func outcome(of stop: HeadParseInterruption, available: Int, limits: HeadLimits) -> HeadParseResult {
        switch stop {
        case .failed(let error): .failed(error)
        // Scanning stops at the size limit, so a head that is still incomplete there is too large.
        case .incomplete: available >= limits.headerSize ? .failed(.headTooLarge) : .incomplete
        }
    }
}

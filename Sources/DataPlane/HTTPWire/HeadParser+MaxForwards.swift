extension HeadParser {
    /// The last parsed request's Max-Forwards (RFC 9110, section 7.6.2); nil if absent or not a number.
    package func maxForwards(in bytes: UnsafeRawBufferPointer) -> UInt64? {
        let index = lastParseResults.pointee.summary.maxForwardsHeaderIndex
        guard index >= 0 else { return nil }
        let value = header(index).value.slice(of: bytes)
        guard !value.isEmpty, value.allSatisfy(ByteClass.isDigit) else { return nil }
        // Cap Max-Forwards at one million to avoid overflow; larger values behave the same.
        return value.reduce(0) { min($0 * 10 + UInt64($1 - Octet.zero), 1_000_000) }
    }
}

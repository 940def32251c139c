import HTTPWire

/// Reads which site a `Forwarded` header (RFC 7239) names.
///
/// Backends disagree on which element counts and on malformed quotes, so all elements count, and quotes hide nothing.
package enum ForwardedSite {
    /// Appends a header value to a key, without the addresses in `for` and `by`, which would prevent hits.
    static func append(_ value: UnsafeRawBufferPointer, to key: inout [UInt8]) {
        key += UnsafeRawBufferPointer("forwarded: ")
        var rest: Slice<UnsafeRawBufferPointer> = value[...]
        while !rest.isEmpty {
            rest = rest.drop { $0 == UInt8(ascii: " ") }
            let pair = UnsafeRawBufferPointer(rebasing: rest.prefix { !self.isSeparator($0) })
            if !self.isAddress(pair) { key += pair }
            rest = rest.dropFirst(pair.count)
            if let separator = rest.popFirst() { key.append(separator) }
        }
        while key.last.map(self.isSeparator) == true { key.removeLast() }
        key += UnsafeRawBufferPointer("\r\n")
    }

    /// Returns the values of all `host` parameters in a request head.
    package static func hosts(in request: UnsafeRawBufferPointer) -> [ArraySlice<UInt8>] {
        let value: [UInt8] = HeaderLines.joinedValues(of: "forwarded", in: request) ?? []
        return value.filter { !"\" \t".utf8.contains($0) }.map(ASCII.lowercased).split(whereSeparator: self.isSeparator)
            .filter { $0.starts(with: "host=".utf8) }.map { $0.dropFirst("host=".count) }
    }

    private static func isSeparator(_ byte: UInt8) -> Bool { byte == UInt8(ascii: ",") || byte == UInt8(ascii: ";") }

    /// Whether a pair is a `for` or `by` that neither contains another parameter nor hides the next one.
    private static func isAddress(_ pair: UnsafeRawBufferPointer) -> Bool {
        (pair.begins(with: "for=") || pair.begins(with: "by=")) && pair.count { $0 == UInt8(ascii: "=") } == 1
            && pair.count { $0 == UInt8(ascii: "\"") }.isMultiple(of: 2) && !pair.contains(UInt8(ascii: "\\"))
    }
}

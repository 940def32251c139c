package import HTTPWire

/// Finds values in a parsed request without copying them.
package enum RequestValueLookup {
    /// The value of the first header with this name.
    static func header(
        _ lowercaseName: UnsafeRawBufferPointer,
        parser: HeadParser,
        bytes: UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer? {
        parser.firstHeaderIndex(named: lowercaseName, in: bytes).map { parser.header($0).value.slice(of: bytes) }
    }

    /// The value of the first cookie of that name (RFC 6265 section 5.4), without quotes around it.
    package static func cookie(
        _ name: UnsafeRawBufferPointer,
        parser: HeadParser,
        bytes: UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer? {
        for index in 0..<parser.headerCount where parser.header(index).knownHeader == .cookie {
            var pairs = CookiePairs(parser.header(index).value.slice(of: bytes))
            while let pair = pairs.next() {
                if pair.hasName(name) { return self.unquoted(pair.value) }
            }
        }
        return nil
    }

    /// A cookie's value without quotes around it.
    static func unquoted(_ value: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        let quote = UInt8(ascii: "\"")
        guard value.count >= 2, value.first == quote, value.last == quote else { return value }
        return UnsafeRawBufferPointer(rebasing: value[1..<(value.count - 1)])
    }
}

/// Reads consecutive DER values (ITU-T X.690).
package struct DERReader {
    /// The bytes that were not read yet.
    package private(set) var remainingBytes: ArraySlice<UInt8>

    package init(_ bytes: ArraySlice<UInt8>) {
        self.remainingBytes = bytes
    }

    /// The content of the next value if it has this tag.
    package func peek(tag: UInt8) -> ArraySlice<UInt8>? {
        var copy = self
        return copy.readValue(tag: tag)
    }

    /// Consumes the next value if it has this tag, and returns its content.
    package mutating func readValue(tag: UInt8) -> ArraySlice<UInt8>? {
        guard self.remainingBytes.first == tag else { return nil }
        return self.readAnyValue()?.content
    }

    /// Consumes the next value with any tag; nil at the end or for malformed input.
    package mutating func readAnyValue() -> (whole: ArraySlice<UInt8>, content: ArraySlice<UInt8>)? {
        var remainingBytes = self.remainingBytes.dropFirst()
        guard let first = remainingBytes.popFirst() else { return nil }
        var length = Int(first)
        if first >= 0x80 {
            let count = Int(first & 0x7F)
            guard (1...4).contains(count), remainingBytes.count >= count else { return nil }
            length = remainingBytes.prefix(count).reduce(0) { $0 << 8 | Int($1) }
            remainingBytes = remainingBytes.dropFirst(count)
        }
        guard remainingBytes.count >= length else { return nil }
        let content = remainingBytes.prefix(length)
        let whole = self.remainingBytes[self.remainingBytes.startIndex..<content.endIndex]
        self.remainingBytes = remainingBytes.dropFirst(length)
        return (whole, content)
    }

    /// Formats an ASN.1 object identifier in dotted notation (X.690 section 8.19).
    package static func dottedOID(_ identifier: ArraySlice<UInt8>) -> String {
        var numbers: [UInt64] = []
        var number: UInt64 = 0
        for byte in identifier {
            // Arcs beyond 64 bits are truncated; no OID in use has them.
            number = number &<< 7 | UInt64(byte & 0x7F)
            guard byte & 0x80 == 0 else { continue }
            if numbers.isEmpty {
                let first = min(number / 40, 2)
                numbers = [first, number - first * 40]
            } else {
                numbers.append(number)
            }
            number = 0
        }
        return numbers.map(String.init).joined(separator: ".")
    }
}

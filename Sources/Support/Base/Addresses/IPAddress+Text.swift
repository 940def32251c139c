/// Parsing (dotted IPv4, or IPv6 per RFC 4291 section 2.2) and formatting (RFC 5952).
extension IPAddress {
    /// Parses an address without brackets, port or zone.
    ///
    /// Leading zeros in octets are rejected, since some parsers read them as octal.
    package init?(text: UnsafeRawBufferPointer) {
        guard (2...45).contains(text.count) else { return nil }
        if let v4 = Self.parseIPv4(text[...]) {
            self.init(v4: v4)
        } else if let v6 = Self.parseIPv6(text) {
            self = v6
        } else {
            return nil
        }
    }

    package init?(_ text: some StringProtocol) {
        guard let address = Array(text.utf8).withUnsafeBytes({ IPAddress(text: $0) }) else { return nil }
        self = address
    }

    /// The form used in headers and logs; IPv6 is compressed and has no brackets.
    package var text: String { self.isIPv4 ? Self.formatIPv4(self.v4) : Self.formatIPv6(self.ipv6Groups) }

    /// The address in IPv6 notation, with IPv4 in its mapped form.
    package var ipv6MappedText: String { self.isIPv4 ? "::ffff:\(self.text)" : self.text }

    // MARK: Writing

    /// Formats an IPv4 address; at most 15 characters, so the string does not allocate.
    private static func formatIPv4(_ v4: UInt32) -> String {
        String(unsafeUninitializedCapacity: 15) { text in
            var count = 0
            func append(_ character: UInt8) {
                text[count] = character
                count += 1
            }
            for shift in stride(from: UInt32(24), through: 0, by: -8) {
                let octet = UInt8(truncatingIfNeeded: v4 >> shift)
                if octet >= 100 { append(UInt8(ascii: "0") + octet / 100) }
                if octet >= 10 { append(UInt8(ascii: "0") + octet / 10 % 10) }
                append(UInt8(ascii: "0") + octet % 10)
                if shift > 0 { append(UInt8(ascii: ".")) }
            }
            return count
        }
    }

    private var ipv6Groups: [UInt16] {
        [self.high, self.low].flatMap { half in (0..<4).map { UInt16(truncatingIfNeeded: half >> (48 - 16 * $0)) } }
    }

    /// Formats an IPv6 address, replacing the first longest run of two or more zero groups with `::` (RFC 5952 section
    /// 4.2).
    private static func formatIPv6(_ groups: [UInt16]) -> String {
        var best = 0..<0
        var start = 0
        while start < groups.count {
            var end = start
            while end < groups.count, groups[end] == 0 { end += 1 }
            if end - start > max(1, best.count) { best = start..<end }
            start = max(end, start + 1)
        }
        func text(_ part: ArraySlice<UInt16>) -> String {
            part.map { String($0, radix: 16) }.joined(separator: ":")
        }
        if best.isEmpty { return text(groups[...]) }
        return text(groups[..<best.lowerBound]) + "::" + text(groups[best.upperBound...])
    }

    // MARK: Reading

    private static func parseIPv4(_ text: Slice<UnsafeRawBufferPointer>) -> UInt32? {
        var address: UInt32 = 0
        var (count, octet) = (0, UInt32?.none)
        for byte in text {
            switch (byte, octet) {
            case (UInt8(ascii: "."), let whole?) where count < 3:
                address = address << 8 | whole
                count += 1
                octet = nil
            case (UInt8(ascii: "0")...UInt8(ascii: "9"), let begun) where begun != 0:
                let longer = (begun ?? 0) * 10 + UInt32(byte - UInt8(ascii: "0"))
                guard longer <= 255 else { return nil }
                octet = longer
            default: return nil
            }
        }
        guard count == 3, let octet else { return nil }
        return address << 8 | octet
    }

    private static func parseIPv6(_ text: UnsafeRawBufferPointer) -> IPAddress? {
        let colon = UInt8(ascii: ":")
        var groups = SIMD8<UInt16>(repeating: 0)
        var count = 0
        // The number of 16-bit groups before `::`; nil if no `::` has been seen.
        var gap: Int?
        var offset = 0
        if text.starts(with: [colon, colon]) { (gap, offset) = (0, 2) }
        while offset < text.count {
            guard count < 8 else { return nil }
            let start = offset
            while offset < text.count, offset - start < 4, let digit = self.hexValue(text[offset]) {
                groups[count] = groups[count] << 4 | digit
                offset += 1
            }
            if offset < text.count, text[offset] == UInt8(ascii: ".") {
                // The last two groups may be an IPv4 address.
                guard count < 7, let v4 = self.parseIPv4(text[start...]) else { return nil }
                groups[count] = UInt16(truncatingIfNeeded: v4 >> 16)
                groups[count + 1] = UInt16(truncatingIfNeeded: v4)
                count += 2
                break
            }
            guard offset > start else { return nil }
            count += 1
            if offset == text.count { break }
            guard text[offset] == colon, offset + 1 < text.count else { return nil }
            offset += 1
            guard text[offset] == colon else { continue }
            guard gap == nil else { return nil }
            gap = count
            offset += 1
        }
        guard gap == nil ? count == 8 : count < 8 else { return nil }
        if let gap {
            for index in stride(from: count - 1, through: gap, by: -1) {
                groups[8 - count + index] = groups[index]
                groups[index] = 0
            }
        }
        func addressHalf(_ start: Int) -> UInt64 { (start..<start + 4).reduce(0) { $0 << 16 | UInt64(groups[$1]) } }
        return IPAddress(high: addressHalf(0), low: addressHalf(4))
    }

    private static func hexValue(_ byte: UInt8) -> UInt16? {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): UInt16(byte - UInt8(ascii: "0"))
        case UInt8(ascii: "a")...UInt8(ascii: "f"): UInt16(byte - UInt8(ascii: "a")) + 10
        case UInt8(ascii: "A")...UInt8(ascii: "F"): UInt16(byte - UInt8(ascii: "A")) + 10
        default: nil
        }
    }
}

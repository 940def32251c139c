/// Iterates over the name-value pairs of a Cookie header (RFC 6265, section 4.2), skipping empty ones.
package struct CookiePairs {
    package struct Pair {
        /// The cookie's `name=value` text, without surrounding whitespace.
        package var text: UnsafeRawBufferPointer
        /// The offset of the `=`, if any.
        var equalsOffset: Int?

        /// The cookie value; empty if there is no `=`.
        package var value: UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: text[valueStart...]) }

        /// The cookie name and the `=` after it, including whitespace around the `=`.
        var nameAndSeparator: UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: text[..<valueStart]) }

        /// The offset of the cookie value, after any whitespace that follows the `=` (RFC 6265, section 5.2).
        private var valueStart: Int {
            guard var start = equalsOffset.map({ $0 + 1 }) else { return text.count }
            while start < text.count, ByteClass.isSpaceOrTab(text[start]) { start += 1 }
            return start
        }

        /// The cookie name, trimmed.
        package var name: UnsafeRawBufferPointer {
            var length = equalsOffset ?? text.count
            while length > 0, ByteClass.isSpaceOrTab(text[length - 1]) { length -= 1 }
            return UnsafeRawBufferPointer(rebasing: text[..<length])
        }

        package func hasName(_ name: UnsafeRawBufferPointer) -> Bool { self.name.elementsEqual(name) }
    }

    private let cookieHeaderValue: UnsafeRawBufferPointer
    private var position = 0

    package init(_ cookieHeaderValue: UnsafeRawBufferPointer) {
        self.cookieHeaderValue = cookieHeaderValue
    }

    /// Returns the next pair, or nil at the end.
    package mutating func next() -> Pair? {
        while position < cookieHeaderValue.count {
            var start = position
            var end = nextSemicolonIndex(from: start)
            position = end + 1
            while start < end, ByteClass.isSpaceOrTab(cookieHeaderValue[start]) { start += 1 }
            while start < end, ByteClass.isSpaceOrTab(cookieHeaderValue[end - 1]) { end -= 1 }
            guard start < end else { continue }
            let text = UnsafeRawBufferPointer(rebasing: cookieHeaderValue[start..<end])
            return Pair(text: text, equalsOffset: text.firstIndex(of: Octet.equals))
        }
        return nil
    }

    /// The index of the next semicolon, or else the list's end.
    ///
    /// Values have up to 4 KiB, so it compares eight bytes at a time.
    private func nextSemicolonIndex(from start: Int) -> Int {
        let ones: UInt64 = 0x0101_0101_0101_0101
        var index = start
        while index + 8 <= cookieHeaderValue.count {
            // XOR turns each semicolon into a zero byte. The subtraction below detects a zero byte by setting its high
            // bit.
            let word =
                cookieHeaderValue.loadUnaligned(fromByteOffset: index, as: UInt64.self)
                ^ (ones &* UInt64(Octet.semicolon))
            if (word &- ones) & ~word & (ones << 7) != 0 { break }
            index += 8
        }
        while index < cookieHeaderValue.count, cookieHeaderValue[index] != Octet.semicolon { index += 1 }
        return index
    }
}

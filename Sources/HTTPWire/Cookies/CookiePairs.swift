/// The pairs of a Cookie field's value (RFC 6265, section 4.2), one after the other; empty ones are left out.
package struct CookiePairs {
    package struct Pair {
        /// All of it, without white space around it.
        package var text: UnsafeRawBufferPointer
        /// Where its `=` is; nil in a name without one.
        var equals: Int?

        /// What follows the `=`; empty without one.
        package var value: UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: text[valueStart...]) }

        /// The name with its `=`, and white space around that.
        var beforeValue: UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: text[..<valueStart]) }

        /// Browsers and most servers pass over white space on both sides of the `=` (RFC 6265, section 5.2).
        private var valueStart: Int {
            guard var start = equals.map({ $0 + 1 }) else { return text.count }
            while start < text.count, ByteClass.isBlank(text[start]) { start += 1 }
            return start
        }

        /// What precedes the `=`, without white space around it.
        package var name: UnsafeRawBufferPointer {
            var length = equals ?? text.count
            while length > 0, ByteClass.isBlank(text[length - 1]) { length -= 1 }
            return UnsafeRawBufferPointer(rebasing: text[..<length])
        }

        package func hasName(_ name: UnsafeRawBufferPointer) -> Bool { self.name.elementsEqual(name) }
    }

    private let list: UnsafeRawBufferPointer
    private var position = 0

    package init(_ list: UnsafeRawBufferPointer) {
        self.list = list
    }

    /// The next pair; nil behind the last.
    package mutating func next() -> Pair? {
        while position < list.count {
            var start = position
            var end = semicolon(from: start)
            position = end + 1
            while start < end, ByteClass.isBlank(list[start]) { start += 1 }
            while start < end, ByteClass.isBlank(list[end - 1]) { end -= 1 }
            guard start < end else { continue }
            let text = UnsafeRawBufferPointer(rebasing: list[start..<end])
            return Pair(text: text, equals: text.firstIndex(of: Octet.equals))
        }
        return nil
    }

    /// The index of the next semicolon, or else the list's end.
    ///
    /// Values have up to 4 KiB, so it compares eight bytes at a time.
    private func semicolon(from start: Int) -> Int {
        let ones: UInt64 = 0x0101_0101_0101_0101
        var index = start
        while index + 8 <= list.count {
            // A semicolon becomes a zero byte, which the subtraction gives a high bit that it did not have.
            let word = list.loadUnaligned(fromByteOffset: index, as: UInt64.self) ^ (ones &* UInt64(Octet.semicolon))
            if (word &- ones) & ~word & (ones << 7) != 0 { break }
            index += 8
        }
        while index < list.count, list[index] != Octet.semicolon { index += 1 }
        return index
    }
}

/// Iterates over the header lines of a head that was generated locally or has already been validated.
package struct HeaderLines: Sequence, IteratorProtocol {
    package struct Line {
        /// The line's range in the head, including CRLF.
        package let range: Range<Int>
        package let name: UnsafeRawBufferPointer
        /// The header value, without surrounding whitespace.
        package let value: UnsafeRawBufferPointer

        package var knownHeader: KnownHeader {
            self.name.baseAddress.map {
                .lookUpName(in: $0, at: 0, length: self.name.count, bufferEnd: self.name.count)
            } ?? .other
        }

        /// Compares the header name with a lowercase name, ignoring case.
        package func isNamed(_ lowercase: StaticString) -> Bool { ASCII.equals(self.name, lowercase) }
    }

    private let head: UnsafeRawBufferPointer
    private var position: Int

    /// Creates an iterator over `head`, skipping its start line.
    package init(_ head: UnsafeRawBufferPointer) {
        self.head = head
        self.position = Swift.min(
            HeaderSyntax.firstIndex(ofControlByte: Octet.lineFeed, in: head, from: 0) + 1,
            head.count
        )
    }

    /// Returns the next header, or nil at the empty line.
    package mutating func next() -> Line? {
        let end = HeaderSyntax.firstIndex(ofControlByte: Octet.lineFeed, in: self.head, from: self.position)
        guard end < self.head.count, let base = self.head.baseAddress else { return nil }
        let line = self.head[self.position..<end]
        let colon: Int = base.firstIndex(of: Octet.colon, from: self.position, to: end)
        guard colon < end else { return nil }
        let range = self.position..<(end + 1)
        self.position = end + 1
        return Line(
            range: range,
            name: UnsafeRawBufferPointer(rebasing: line[..<colon]),
            value: LenientlyParsedHeader.trimmed(UnsafeRawBufferPointer(rebasing: line[(colon + 1)...]))
        )
    }

    /// Joins all values of a header with commas; nil if it is absent.
    ///
    /// `name` must be lowercase.
    package static func joinedValues(of name: StaticString, in head: UnsafeRawBufferPointer) -> [UInt8]? {
        var list: [UInt8]?
        for line in Self(head) where line.isNamed(name) {
            list = list.map { $0 + [Octet.comma] + line.value } ?? Array(line.value)
        }
        return list
    }
}

/// The field lines of a head that is known to be well-formed, since it was written here or parsed before.
package struct FieldLines: Sequence, IteratorProtocol {
    package struct Line {
        /// Where the line lies in the head, its CRLF included.
        package let range: Range<Int>
        package let name: UnsafeRawBufferPointer
        /// The value, without the white space around it.
        package let value: UnsafeRawBufferPointer

        /// Whether the name is this one, given in lower case.
        package func isNamed(_ lowercase: StaticString) -> Bool { ASCII.equals(self.name, lowercase) }
    }

    private let head: UnsafeRawBufferPointer
    private var position: Int

    /// The lines of a head that begins with its first line.
    package init(_ head: UnsafeRawBufferPointer) {
        self.head = head
        self.position = Swift.min(FieldText.first(Octet.lineFeed, in: head, from: 0) + 1, head.count)
    }

    /// The next field; nil at the empty line.
    package mutating func next() -> Line? {
        let end = FieldText.first(Octet.lineFeed, in: self.head, from: self.position)
        guard end < self.head.count else { return nil }
        let line = self.head[self.position..<end]
        guard let colon = line.firstIndex(of: Octet.colon) else { return nil }
        let range = self.position..<(end + 1)
        self.position = end + 1
        return Line(
            range: range,
            name: UnsafeRawBufferPointer(rebasing: line[..<colon]),
            value: LooseField.trimmed(UnsafeRawBufferPointer(rebasing: line[(colon + 1)...]))
        )
    }

    /// All values of a field as one list; nil without the field.
    ///
    /// `name`: In lower case.
    package static func list(of name: StaticString, in head: UnsafeRawBufferPointer) -> [UInt8]? {
        var list: [UInt8]?
        for line in Self(head) where line.isNamed(name) {
            list = list.map { $0 + [Octet.comma] + line.value } ?? Array(line.value)
        }
        return list
    }
}

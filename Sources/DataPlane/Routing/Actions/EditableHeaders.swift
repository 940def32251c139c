import HTTPWire

/// The headers of a head, as ranges in one buffer to which edits append their text.
struct EditableHeaders {
    private struct Header {
        let name: Range<Int>
        var value: Range<Int>
    }

    private var text: [UInt8] = []
    private var headers: [Header] = []

    init(_ head: UnsafeRawBufferPointer) {
        self.text.reserveCapacity(head.count + 256)
        self.headers.reserveCapacity(24)
        self.text.append(bytes: head)
        guard let base = head.baseAddress else { return }
        for line in HeaderLines(head) {
            let valueStart: Int = line.value.isEmpty ? 0 : line.value.baseAddress.map { $0 - base } ?? 0
            let name: Range<Int> = line.range.lowerBound..<(line.range.lowerBound + line.name.count)
            self.headers.append(Header(name: name, value: valueStart..<(valueStart + line.value.count)))
        }
    }

    /// Whether any value of a header satisfies `predicate`; names are given in lower case.
    func hasValue(named name: String, where predicate: (UnsafeRawBufferPointer) -> Bool) -> Bool {
        self.headers.contains { self.has(name, $0) && self.withText($0.value, predicate) }
    }

    /// Replaces the values of a header for which `replacement` returns one.
    mutating func replaceValues(named name: String, with replacement: (UnsafeRawBufferPointer) -> [UInt8]?) {
        for index in self.headers.indices where self.has(name, self.headers[index]) {
            guard let value = self.withText(self.headers[index].value, replacement) else { continue }
            self.headers[index].value = self.text.count..<(self.text.count + value.count)
            self.text += value
        }
    }

    mutating func remove(_ name: String) {
        for index in self.headers.indices.reversed() where self.has(name, self.headers[index]) {
            self.headers.remove(at: index)
        }
    }

    mutating func add(_ name: String, _ value: String) {
        let start: Int = self.text.count
        self.text.append(text: name)
        let middle: Int = self.text.count
        self.text.append(text: value)
        self.headers.append(Header(name: start..<middle, value: middle..<self.text.count))
    }

    func serialized(status: Int) -> [UInt8] {
        var head: [UInt8] = []
        head.reserveCapacity(self.text.count + 128)
        head.appendStatusLine(status)
        for header in self.headers {
            self.withText(header.name) { name in self.withText(header.value) { head.appendHeader(name, $0) } }
        }
        head.append(literal: "\r\n")
        return head
    }

    private func has(_ name: String, _ header: Header) -> Bool {
        header.name.count == name.utf8.count
            && name.withBytes { name in self.withText(header.name) { ASCII.equals($0, lowercase: name) } }
    }

    private func withText<Result>(_ range: Range<Int>, _ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        self.text.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[range])) }
    }
}

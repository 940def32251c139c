/// Validates a request's `tracestate` headers (W3C Trace Context, level 2).
///
/// One invalid member invalidates all, since the meaning of the others is then uncertain.
package struct TraceStateValidator {
    /// The maximum number of list members across all of a request's `tracestate` headers.
    private static let maxListMembers = 32
    /// The maximum length of a key or value in bytes.
    private static let maxKeyOrValueLength = 256

    private var memberCount = 0
    private var isMalformed = false

    /// Whether the request has a valid, nonempty `tracestate` to propagate.
    package var isValid: Bool { self.memberCount > 0 && !self.isMalformed }

    package init() {}

    /// Validates the value of another `tracestate` header of the same request.
    package mutating func addHeaderValue(_ value: UnsafeRawBufferPointer) {
        for member in value.split(separator: UInt8(ascii: ",")) {
            let member = Self.trimmed(member)
            // Empty list members in `tracestate` are allowed and ignored.
            guard !member.isEmpty else { continue }
            self.memberCount += 1
            if self.memberCount > Self.maxListMembers || !Self.isValidListMember(member) { self.isMalformed = true }
            guard !self.isMalformed else { return }
        }
    }

    private static func trimmed(_ member: Slice<UnsafeRawBufferPointer>) -> Slice<UnsafeRawBufferPointer> {
        var rest = member
        while let first = rest.first, first == 0x20 || first == 0x09 { rest.removeFirst() }
        while let last = rest.last, last == 0x20 || last == 0x09 { rest.removeLast() }
        return rest
    }

    /// Whether one entry of a `tracestate` list, without surrounding whitespace, is a valid `key=value`.
    private static func isValidListMember(_ member: Slice<UnsafeRawBufferPointer>) -> Bool {
        let key = member.prefix { $0 != UInt8(ascii: "=") }
        let value = member.dropFirst(key.count + 1)
        guard let first = key.first, self.isAlphanumeric(first), (1...self.maxKeyOrValueLength).contains(value.count),
            key.count <= self.maxKeyOrValueLength
        else { return false }
        return key.allSatisfy { self.isAlphanumeric($0) || "_-*/@".utf8.contains($0) }
            && value.allSatisfy { (0x20...0x7E).contains($0) && $0 != UInt8(ascii: "=") }
    }

    private static func isAlphanumeric(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte) || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
    }
}

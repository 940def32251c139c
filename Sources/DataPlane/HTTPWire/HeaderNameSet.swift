/// A set of header names that ignores case and treats `_` and `.` as `-`, as many applications do.
package struct HeaderNameSet: Sendable {
    /// The normalized names: lowercase, with `_` and `.` replaced by `-`.
    private let names: [[UInt8]]
    private let nameLengthFilter: HeaderNameLengthBitmap

    /// Creates a set, normalizing the names.
    package init(_ names: some Sequence<some Sequence<UInt8>>) {
        self.names = names.map { $0.map(Self.foldingCaseAndSeparators) }
        self.nameLengthFilter = HeaderNameLengthBitmap(self.names)
    }

    package init(_ names: some Sequence<String>) { self.init(names.map(\.utf8)) }

    package init() {
        self.names = []
        self.nameLengthFilter = HeaderNameLengthBitmap()
    }

    package var isEmpty: Bool { self.names.isEmpty }

    package func contains(_ name: UnsafeRawBufferPointer) -> Bool {
        guard self.nameLengthFilter.mayContain(nameLength: name.count) else { return false }
        return self.names.contains { $0.count == name.count && $0.withUnsafeBytes { Self.areEquivalent($0, name) } }
    }

    /// Whether a set treats two names as the same.
    package static func areEquivalent(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Bool {
        guard left.count == right.count else { return false }
        for index in 0..<left.count
        where Self.foldingCaseAndSeparators(left[index]) != Self.foldingCaseAndSeparators(right[index]) {
            return false
        }
        return true
    }

    package func union(_ others: Self) -> Self {
        if others.names.allSatisfy(self.names.contains) { return self }
        return self.isEmpty ? others : Self(self.names + others.names)
    }

    static func foldingCaseAndSeparators(_ byte: UInt8) -> UInt8 {
        byte == UInt8(ascii: "_") || byte == UInt8(ascii: ".") ? UInt8(ascii: "-") : ASCII.lowercased(byte)
    }
}

/// A bitmap of name lengths that rules out most non-members without comparing bytes.
struct HeaderNameLengthBitmap: Sendable {
    /// Bit n is set if a header name has length n.
    ///
    /// Bit 63 also covers all longer names.
    private var bits: UInt64 = 0

    init(_ names: [[UInt8]] = []) {
        for name in names where !name.isEmpty { self.bits |= Self.bitForLength(name.count) }
    }

    /// Returns false if no header name in the set is `nameLength` bytes long.
    func mayContain(nameLength: Int) -> Bool { self.bits & Self.bitForLength(nameLength) != 0 }

    func union(_ other: Self) -> Self {
        var result: Self = self
        result.bits |= other.bits
        return result
    }

    private static func bitForLength(_ length: Int) -> UInt64 { 1 &<< UInt64(truncatingIfNeeded: min(length, 63)) }
}

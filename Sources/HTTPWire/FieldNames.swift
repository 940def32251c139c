/// Names of header fields as many applications compare them: capitals make no difference, and an underscore or a dot is as good as a hyphen.
package struct FieldNames: Sendable {
    /// In lower case, with hyphens for underscores and dots.
    private let names: [[UInt8]]
    private let lengths: NameLengths

    /// Names in any spelling.
    package init(_ names: some Sequence<some Sequence<UInt8>>) {
        self.names = names.map { $0.map(Self.folded) }
        self.lengths = NameLengths(self.names)
    }

    package init(_ names: some Sequence<String>) { self.init(names.map(\.utf8)) }

    package init() {
        self.names = []
        self.lengths = NameLengths()
    }

    package var isEmpty: Bool { self.names.isEmpty }

    package func contains(_ name: UnsafeRawBufferPointer) -> Bool {
        guard self.lengths.mayContain(name.count) else { return false }
        return self.names.contains { wanted in
            guard wanted.count == name.count else { return false }
            for index in 0..<name.count where Self.folded(name[index]) != wanted[index] { return false }
            return true
        }
    }

    package func union(_ others: Self) -> Self {
        if others.names.allSatisfy(self.names.contains) { return self }
        return self.isEmpty ? others : Self(self.names + others.names)
    }

    static func folded(_ byte: UInt8) -> UInt8 {
        byte == UInt8(ascii: "_") || byte == UInt8(ascii: ".") ? UInt8(ascii: "-") : ASCII.lowered(byte)
    }
}

/// The lengths that some names have, by which most others are ruled out without a comparison.
struct NameLengths: Sendable {
    /// A bit for each length, the highest for all longer ones.
    private var bits: UInt64 = 0

    init(_ names: [[UInt8]] = []) {
        for name in names where !name.isEmpty { self.bits |= Self.bit(name.count) }
    }

    /// False where none of the names is so long.
    func mayContain(_ count: Int) -> Bool { self.bits & Self.bit(count) != 0 }

    private static func bit(_ length: Int) -> UInt64 { 1 &<< UInt64(truncatingIfNeeded: min(length, 63)) }
}

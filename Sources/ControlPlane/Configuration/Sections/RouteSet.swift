/// A set of route indices, stored as bits and iterated in ascending order.
struct RouteSet: Sequence {
    struct Iterator: IteratorProtocol {
        fileprivate let words: [UInt64]
        fileprivate var nextWord: Int = 0
        fileprivate var bits: UInt64 = 0

        mutating func next() -> Int? {
            while self.bits == 0 {
                guard self.nextWord < self.words.count else { return nil }
                self.bits = self.words[self.nextWord]
                self.nextWord += 1
            }
            defer { self.bits &= self.bits - 1 }
            return (self.nextWord - 1) * UInt64.bitWidth + self.bits.trailingZeroBitCount
        }
    }

    private var words: [UInt64] = []

    init() {}

    init(_ indices: some Sequence<Int>) {
        for index in indices { self.insert(index) }
    }

    var first: Int? { self.first { _ in true } }

    func makeIterator() -> Iterator { Iterator(words: self.words) }

    mutating func insert(_ index: Int) {
        while self.words.count <= index / UInt64.bitWidth { self.words.append(0) }
        self.words[index / UInt64.bitWidth] |= 1 << UInt64(index % UInt64.bitWidth)
    }

    mutating func remove(_ index: Int) {
        guard index / UInt64.bitWidth < self.words.count else { return }
        self.words[index / UInt64.bitWidth] &= ~(1 << UInt64(index % UInt64.bitWidth))
    }

    func union(_ other: Self) -> Self {
        self.words.count < other.words.count ? other.combined(with: self, |) : self.combined(with: other, |)
    }

    func intersection(_ other: Self) -> Self {
        self.words.count < other.words.count ? self.combined(with: other, &) : other.combined(with: self, &)
    }

    func subtracting(_ other: Self) -> Self { self.combined(with: other) { $0 & ~$1 } }

    /// Combines the words that both sets have, and keeps this set's other words.
    private func combined(with other: Self, _ combine: (UInt64, UInt64) -> UInt64) -> Self {
        var result: Self = self
        for (index, word) in other.words.prefix(self.words.count).enumerated() {
            result.words[index] = combine(self.words[index], word)
        }
        return result
    }
}

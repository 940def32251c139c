import Glibc

// Fast byte comparisons. The standard library's versions compare one byte at a time.
extension [UInt8] {
    package func isEqual(to other: UnsafeRawBufferPointer) -> Bool {
        self.count == other.count && self.isPrefix(of: other)
    }

    /// Whether the bytes in `range` equal `other`.
    func isEqual(to other: UnsafeRawBufferPointer, in range: Range<Int>) -> Bool {
        guard other.count == range.count else { return false }
        return self.withUnsafeBytes { own in
            guard let start = own.baseAddress, let otherStart = other.baseAddress else { return true }
            return memcmp(start + range.lowerBound, otherStart, range.count) == 0
        }
    }

    func isPrefix(of other: UnsafeRawBufferPointer) -> Bool {
        guard other.count >= self.count else { return false }
        guard let base = other.baseAddress else { return true }
        return self.withUnsafeBytes { memcmp($0.baseAddress ?? base, base, self.count) == 0 }
    }
}

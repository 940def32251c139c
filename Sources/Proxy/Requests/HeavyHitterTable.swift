import Glibc
import Statistics

/// Counts the most frequent short strings on one event loop, in fixed memory and without allocating.
///
/// The table is 4-way set-associative. If a string's set is full, all four counts are decremented and the string is
/// skipped (Misra-Gries). A count is therefore too low by at most the number of decrements in its set.
struct HeavyHitterTable: ~Copyable {
    /// Bytes beyond this length are ignored.
    static let maxKeyLength = 128
    private static let setCount = 256
    private static let waysPerSet = 4

    /// One set of the table, sized to fit a CPU cache line.
    private struct Bucket {
        var hashes: SIMD4<UInt64>
        var counts: SIMD4<UInt32>
        var lengths: SIMD4<UInt8>
        var decrements: UInt32
    }

    private let buckets: UnsafeMutablePointer<Bucket>
    private let keys: UnsafeMutableRawPointer
    private var hasEntries = false

    /// Allocates the table with `mmap`, so that untouched pages use no memory.
    init() {
        let size = Self.setCount * (MemoryLayout<Bucket>.stride + Self.waysPerSet * Self.maxKeyLength)
        guard let memory = mmap(nil, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
            memory != MAP_FAILED
        else {
            preconditionFailure("out of memory allocating the top clients and paths table")
        }
        self.buckets = memory.bindMemory(to: Bucket.self, capacity: Self.setCount)
        self.keys = memory + Self.setCount * MemoryLayout<Bucket>.stride
    }

    deinit { munmap(self.buckets, Self.setCount * (MemoryLayout<Bucket>.stride + Self.waysPerSet * Self.maxKeyLength)) }

    /// Counts a string by its hash, which must be unpredictable to clients.
    @inline(__always)
    mutating func count(_ hash: UInt64, text: UnsafeRawBufferPointer) {
        let set = Int(truncatingIfNeeded: hash >> 32) & (Self.setCount - 1)
        let buckets = self.buckets + set
        self.hasEntries = true
        for way in 0..<Self.waysPerSet where buckets.pointee.hashes[way] == hash {
            buckets.pointee.counts[way] &+= 1
            return
        }
        for way in 0..<Self.waysPerSet where buckets.pointee.counts[way] == 0 {
            let length = min(text.count, Self.maxKeyLength)
            (buckets.pointee.hashes[way], buckets.pointee.counts[way]) = (hash, 1)
            buckets.pointee.lengths[way] = UInt8(truncatingIfNeeded: length)
            if let start = text.baseAddress {
                (self.keys + (set * Self.waysPerSet + way) * Self.maxKeyLength).copyMemory(
                    from: start,
                    byteCount: length
                )
            }
            return
        }
        buckets.pointee.counts &-= 1
        buckets.pointee.decrements &+= 1
    }

    /// Returns all counts and resets the table.
    ///
    /// `name` formats a key for display.
    mutating func takeCounts(name: (UnsafeRawBufferPointer) -> String) -> TopCounts {
        var top = TopCounts()
        for set in 0..<Self.setCount where self.hasEntries {
            let buckets = self.buckets[set]
            top.error = max(top.error, Int(buckets.decrements))
            for way in 0..<Self.waysPerSet where buckets.counts[way] > 0 {
                let start = self.keys + (set * Self.waysPerSet + way) * Self.maxKeyLength
                top.counts[name(UnsafeRawBufferPointer(start: start, count: Int(buckets.lengths[way]))), default: 0] +=
                    Int(buckets.counts[way])
            }
            self.buckets[set] = Bucket(hashes: .zero, counts: .zero, lengths: .zero, decrements: 0)
        }
        self.hasEntries = false
        return top
    }
}

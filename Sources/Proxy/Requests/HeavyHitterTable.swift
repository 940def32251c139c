import Glibc
import Statistics

/// Counts the most frequent short strings on one event loop, in fixed memory and without allocating.
///
/// The table is 4-way set-associative. If a string's set is full, all four counts are decremented and the string is
/// skipped (Misra-Gries). A count is therefore too low by at most the number of decrements in its set.
struct HeavyHitterTable: ~Copyable {
    /// Bytes beyond this length are ignored.
    static let maxKeyLength = 128
    private static let sets = 256
    private static let ways = 4

    /// One cache line.
    private struct Bucket {
        var hashes: SIMD4<UInt64>
        var counts: SIMD4<UInt32>
        var lengths: SIMD4<UInt8>
        var decrements: UInt32
    }

    private let buckets: UnsafeMutablePointer<Bucket>
    private let keys: UnsafeMutableRawPointer
    private var isUsed = false

    /// Maps the table lazily, so that untouched pages use no memory.
    init() {
        let size = Self.sets * (MemoryLayout<Bucket>.stride + Self.ways * Self.maxKeyLength)
        guard let memory = mmap(nil, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
            memory != MAP_FAILED
        else {
            preconditionFailure("out of memory allocating the top clients and paths table")
        }
        self.buckets = memory.bindMemory(to: Bucket.self, capacity: Self.sets)
        self.keys = memory + Self.sets * MemoryLayout<Bucket>.stride
    }

    deinit { munmap(self.buckets, Self.sets * (MemoryLayout<Bucket>.stride + Self.ways * Self.maxKeyLength)) }

    /// Counts a string by its hash, which must be unpredictable to clients.
    @inline(__always)
    mutating func count(_ hash: UInt64, text: UnsafeRawBufferPointer) {
        let set = Int(truncatingIfNeeded: hash >> 32) & (Self.sets - 1)
        let buckets = self.buckets + set
        self.isUsed = true
        for way in 0..<Self.ways where buckets.pointee.hashes[way] == hash {
            buckets.pointee.counts[way] &+= 1
            return
        }
        for way in 0..<Self.ways where buckets.pointee.counts[way] == 0 {
            let length = min(text.count, Self.maxKeyLength)
            (buckets.pointee.hashes[way], buckets.pointee.counts[way]) = (hash, 1)
            buckets.pointee.lengths[way] = UInt8(truncatingIfNeeded: length)
            if let start = text.baseAddress {
                (self.keys + (set * Self.ways + way) * Self.maxKeyLength).copyMemory(from: start, byteCount: length)
            }
            return
        }
        buckets.pointee.counts &-= 1
        buckets.pointee.decrements &+= 1
    }

    /// Returns all counts and resets the table.
    ///
    /// `name` formats a key for display.
    mutating func take(name: (UnsafeRawBufferPointer) -> String) -> TopCounts {
        var top = TopCounts()
        for set in 0..<Self.sets where self.isUsed {
            let buckets = self.buckets[set]
            top.error = max(top.error, Int(buckets.decrements))
            for way in 0..<Self.ways where buckets.counts[way] > 0 {
                let start = self.keys + (set * Self.ways + way) * Self.maxKeyLength
                top.counts[name(UnsafeRawBufferPointer(start: start, count: Int(buckets.lengths[way]))), default: 0] +=
                    Int(buckets.counts[way])
            }
            self.buckets[set] = Bucket(hashes: .zero, counts: .zero, lengths: .zero, decrements: 0)
        }
        self.isUsed = false
        return top
    }
}

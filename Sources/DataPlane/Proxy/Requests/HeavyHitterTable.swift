import Glibc
import Statistics

/// Counts the most frequent short strings on one event loop, in fixed memory and without allocating.
///
/// The table is 4-way set-associative. If a string's set is full, all four counts are decremented and the string is
/// skipped (Misra-Gries). A count is therefore too low by at most the number of decrements in its set.
struct HeavyHitterTable: ~Copyable {
    /// The maximum length in bytes of a counted string.
    ///
    /// Further bytes are ignored.
    static let maxKeyLength = 128
    private static let bucketCount = 256
    private static let entriesPerBucket = 4

    /// One set of the 4-way set-associative table, sized to fit a CPU cache line.
    private struct Bucket {
        var hashes: SIMD4<UInt64>
        var counts: SIMD4<UInt32>
        var lengths: SIMD4<UInt8>
        var decrements: UInt32
    }

    private let buckets: UnsafeMutablePointer<Bucket>
    private let keyStorage: UnsafeMutableRawPointer
    private var hasEntries = false

    /// Allocates the table with `mmap`, so that untouched pages use no memory.
    init() {
        let size = Self.bucketCount * (MemoryLayout<Bucket>.stride + Self.entriesPerBucket * Self.maxKeyLength)
        guard let memory = mmap(nil, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
            memory != MAP_FAILED
        else {
            preconditionFailure("out of memory allocating the top clients and paths table")
        }
        self.buckets = memory.bindMemory(to: Bucket.self, capacity: Self.bucketCount)
        self.keyStorage = memory + Self.bucketCount * MemoryLayout<Bucket>.stride
    }

    deinit {
        munmap(
            self.buckets,
            Self.bucketCount * (MemoryLayout<Bucket>.stride + Self.entriesPerBucket * Self.maxKeyLength)
        )
    }

    /// Counts a string by its hash, which must be unpredictable to clients.
    @inline(__always)
    mutating func increment(keyHash hash: UInt64, key: UnsafeRawBufferPointer) {
        let set = Int(truncatingIfNeeded: hash >> 32) & (Self.bucketCount - 1)
        let buckets = self.buckets + set
        self.hasEntries = true
        for way in 0..<Self.entriesPerBucket where buckets.pointee.hashes[way] == hash {
            buckets.pointee.counts[way] &+= 1
            return
        }
        for way in 0..<Self.entriesPerBucket where buckets.pointee.counts[way] == 0 {
            let length = min(key.count, Self.maxKeyLength)
            (buckets.pointee.hashes[way], buckets.pointee.counts[way]) = (hash, 1)
            buckets.pointee.lengths[way] = UInt8(truncatingIfNeeded: length)
            if let start = key.baseAddress {
                (self.keyStorage + (set * Self.entriesPerBucket + way) * Self.maxKeyLength).copyMemory(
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
    /// `formatKey` formats a key for display.
    mutating func takeCounts(formatKey: (UnsafeRawBufferPointer) -> String) -> TopKCounts {
        var top = TopKCounts()
        for set in 0..<Self.bucketCount where self.hasEntries {
            let buckets = self.buckets[set]
            top.maxUndercount = max(top.maxUndercount, Int(buckets.decrements))
            for way in 0..<Self.entriesPerBucket where buckets.counts[way] > 0 {
                let start = self.keyStorage + (set * Self.entriesPerBucket + way) * Self.maxKeyLength
                top.countsByItem[
                    formatKey(UnsafeRawBufferPointer(start: start, count: Int(buckets.lengths[way]))),
                    default: 0
                ] +=
                    Int(buckets.counts[way])
            }
            self.buckets[set] = Bucket(hashes: .zero, counts: .zero, lengths: .zero, decrements: 0)
        }
        self.hasEntries = false
        return top
    }
}

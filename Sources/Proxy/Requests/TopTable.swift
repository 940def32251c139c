import Glibc
import Statistics

/// Counts the most frequent short strings on one event loop, in fixed memory and without allocating.
///
/// The table is 4-way set-associative. If a string's set is full, all four counts are decremented and the string is
/// skipped (Misra-Gries). A count is therefore too low by at most the number of decrements in its set.
struct HeavyHitterTable: ~Copyable {
    /// Bytes beyond this length are ignored.
    static let textMax = 128
    private static let sets = 256
    private static let ways = 4

    /// One cache line.
    private struct Bucket {
        var hashes: SIMD4<UInt64>
        var counts: SIMD4<UInt32>
        var lengths: SIMD4<UInt8>
        var losses: UInt32
    }

    private let places: UnsafeMutablePointer<Bucket>
    private let texts: UnsafeMutableRawPointer
    private var isUsed = false

    /// Maps the table lazily, so that untouched pages use no memory.
    init() {
        let size = Self.sets * (MemoryLayout<Bucket>.stride + Self.ways * Self.textMax)
        guard let memory = mmap(nil, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
            memory != MAP_FAILED
        else {
            preconditionFailure("out of memory allocating the top clients and paths table")
        }
        self.places = memory.bindMemory(to: Bucket.self, capacity: Self.sets)
        self.texts = memory + Self.sets * MemoryLayout<Bucket>.stride
    }

    deinit { munmap(self.places, Self.sets * (MemoryLayout<Bucket>.stride + Self.ways * Self.textMax)) }

    /// Counts a string by its hash, which must be unpredictable to clients.
    @inline(__always)
    mutating func count(_ hash: UInt64, text: UnsafeRawBufferPointer) {
        let set = Int(truncatingIfNeeded: hash >> 32) & (Self.sets - 1)
        let places = self.places + set
        self.isUsed = true
        for way in 0..<Self.ways where places.pointee.hashes[way] == hash {
            places.pointee.counts[way] &+= 1
            return
        }
        for way in 0..<Self.ways where places.pointee.counts[way] == 0 {
            let length = min(text.count, Self.textMax)
            (places.pointee.hashes[way], places.pointee.counts[way]) = (hash, 1)
            places.pointee.lengths[way] = UInt8(truncatingIfNeeded: length)
            if let start = text.baseAddress {
                (self.texts + (set * Self.ways + way) * Self.textMax).copyMemory(from: start, byteCount: length)
            }
            return
        }
        places.pointee.counts &-= 1
        places.pointee.losses &+= 1
    }

    /// Returns all counts and resets the table.
    ///
    /// `name` formats a key for display.
    mutating func take(name: (UnsafeRawBufferPointer) -> String) -> TopCounts {
        var top = TopCounts()
        for set in 0..<Self.sets where self.isUsed {
            let places = self.places[set]
            top.error = max(top.error, Int(places.losses))
            for way in 0..<Self.ways where places.counts[way] > 0 {
                let start = self.texts + (set * Self.ways + way) * Self.textMax
                top.counts[name(UnsafeRawBufferPointer(start: start, count: Int(places.lengths[way]))), default: 0] +=
                    Int(places.counts[way])
            }
            self.places[set] = Bucket(hashes: .zero, counts: .zero, lengths: .zero, losses: 0)
        }
        self.isUsed = false
        return top
    }
}

import Synchronization

/// A few related atomic counters on a dedicated cache line, shared by all event loops.
///
/// The padding avoids false sharing, and the class gives the counters a stable address for dense tables to point at.
final class PaddedCounter: Sendable {
    /// Size and alignment of the allocation, in bytes: a cache line on x86-64 and most of ARM.
    private static let cacheLineSize = 64
    private static let countersPerCacheLine = 8

    /// The address of the first counter, valid for this object's lifetime.
    ///
    /// Sharing it is safe because it never changes and all access through it is atomic.
    nonisolated(unsafe) let address: UnsafeMutablePointer<Atomic<Int>>

    /// Initializes all counters to `value`.
    init(repeating value: Int) {
        let line = UnsafeMutableRawPointer.allocate(byteCount: Self.cacheLineSize, alignment: Self.cacheLineSize)
        address = line.bindMemory(to: Atomic<Int>.self, capacity: Self.countersPerCacheLine)
        for number in 0..<Self.countersPerCacheLine { (address + number).initialize(to: Atomic(value)) }
    }

    deinit {
        address.deinitialize(count: Self.countersPerCacheLine)
        UnsafeMutableRawPointer(address).deallocate()
    }
}

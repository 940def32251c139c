import Base
import CLinux
import Synchronization

/// Returns freed heap memory to the operating system.
///
/// glibc automatically releases only the free space at the top of each heap. After thousands of TLS connections, small
/// objects pin that space, so the free pages below must be released explicitly.
package final class HeapTrimmer: Sendable {
    /// The interval between checks for free heap memory that can be returned to the OS.
    package static let checkInterval = Duration.seconds(10)
    /// The free bytes allowed at the top of each heap.
    ///
    /// Unless this is set, glibc raises it to as much as 64 MiB when a large block is freed.
    private static let trimThreshold: CInt = 4 << 20
    /// The size in bytes at or above which allocations use `mmap`, and so return to the OS as soon as they are freed.
    private static let mmapThreshold: CInt = 1 << 20

    private let policy = Mutex(HeapTrimPolicy())

    /// Sets the allocator's thresholds and disables transparent huge pages.
    package init() {
        _ = clinux_set_heap(CLINUX_TRIM_THRESHOLD, Self.trimThreshold)
        _ = clinux_set_heap(CLINUX_MAP_THRESHOLD, Self.mmapThreshold)
        // Debian's kernel merges pages into transparent huge pages, making unused and released memory resident again.
        // An idle TLS connection would then use three to four times the memory.
        _ = clinux_set_process(CLINUX_NO_HUGE_PAGES, 1, 0, 0, 0)
    }

    /// Trims the heap if enough memory has stayed free for a while.
    ///
    /// Trimming locks a heap and can stall an event loop for milliseconds, so it runs rarely and on another thread.
    package func trimIfNeeded() async {
        try? await BlockingQueue.computation.run {
            self.policy.withLock { policy in
                guard policy.shouldTrim(freeBytes: Self.freeResidentBytes) else { return }
                Self.trim()
                policy.didTrim(leaving: Self.freeResidentBytes)
            }
        }
    }

    /// Returns all free pages to the OS.
    static func trim() { _ = clinux_trim_heap(0) }

    /// An estimate of the heap bytes that are free but still resident.
    ///
    /// It may include other memory, such as thread stacks.
    private static var freeResidentBytes: Int {
        let heap = clinux_measure_heap()
        let used = Int(clamping: heap.used) + Int(clamping: heap.mapped)
        return max(0, min(Int(clamping: heap.free), (ProcessLimits.anonymousMemoryBytes ?? 0) - used))
    }
}

/// Decides when to trim the heap.
///
/// Page faults cost time, so memory that will soon be reused should stay.
struct HeapTrimPolicy {
    /// The minimum number of free heap bytes that triggers a trim.
    static let minBytesToTrim = 8 << 20

    private var untrimmableBytes = 0
    /// Whether the previous check found enough free heap memory to justify a trim.
    private var wasWorthTrimmingAtLastCheck = false

    /// Returns true if two consecutive checks have found enough free heap memory to justify returning it to the OS.
    mutating func shouldTrim(freeBytes: Int) -> Bool {
        self.untrimmableBytes = min(self.untrimmableBytes, freeBytes)
        let isEnough = freeBytes - self.untrimmableBytes >= Self.minBytesToTrim
        defer { self.wasWorthTrimmingAtLastCheck = isEnough }
        return isEnough && self.wasWorthTrimmingAtLastCheck
    }

    /// Records how much free memory remained after trimming.
    mutating func didTrim(leaving freeBytes: Int) {
        self.untrimmableBytes = freeBytes
        self.wasWorthTrimmingAtLastCheck = false
    }
}

import CLinux
import NIOPosix
import Synchronization

/// Returns freed heap memory to the operating system.
///
/// glibc automatically releases only the free space at the top of each heap. After thousands of TLS connections, small
/// objects pin that space, so the free pages below must be released explicitly.
package final class HeapTrimmer: Sendable {
    /// The time between checks.
    package static let interval = Duration.seconds(10)
    /// The free bytes allowed at the top of each heap.
    ///
    /// Unless this is set, glibc raises it to as much as 64 MiB when a large block is freed.
    private static let endMax: CInt = 4 << 20
    /// Blocks of at least this size are returned to the OS as soon as they are freed.
    private static let ownBlock: CInt = 1 << 20

    private let review = Mutex(HeapTrimPolicy())

    /// Sets the allocator's thresholds and disables transparent huge pages.
    package init() {
        _ = clinux_set_heap(CLINUX_TRIM_THRESHOLD, Self.endMax)
        _ = clinux_set_heap(CLINUX_MAP_THRESHOLD, Self.ownBlock)
        // Debian's kernel merges pages into transparent huge pages, making unused and released memory resident again.
        // An idle TLS connection would then use three to four times the memory.
        _ = clinux_set_process(CLINUX_NO_HUGE_PAGES, 1, 0, 0, 0)
    }

    /// Trims the heap if enough memory has stayed free for a while.
    ///
    /// Trimming locks a heap and can stall an event loop for milliseconds, so it runs rarely and on another thread.
    package func look() async {
        try? await NIOThreadPool.singleton.runIfActive {
            self.review.withLock { review in
                guard review.isDue(idle: Self.idleBytes) else { return }
                Self.giveBack()
                review.gaveBack(leaving: Self.idleBytes)
            }
        }
    }

    /// Returns all free pages to the OS.
    static func giveBack() { _ = clinux_trim_heap(0) }

    /// An estimate of the free but resident bytes, which may include others such as thread stacks.
    private static var idleBytes: Int {
        let heap = clinux_measure_heap()
        let used = Int(clamping: heap.used) + Int(clamping: heap.mapped)
        return max(0, min(Int(clamping: heap.free), (ProcessLimits.ownMemory ?? 0) - used))
    }
}

/// Decides when to trim the heap.
///
/// Page faults cost time, so memory that will soon be reused should stay.
struct HeapTrimPolicy {
    /// The smallest amount worth trimming.
    static let least = 8 << 20

    private var rest = 0
    /// Whether the previous check found enough free memory.
    private var wasEnough = false

    /// Returns true if two consecutive checks have found enough free memory.
    mutating func isDue(idle: Int) -> Bool {
        self.rest = min(self.rest, idle)
        let isEnough = idle - self.rest >= Self.least
        defer { self.wasEnough = isEnough }
        return isEnough && self.wasEnough
    }

    /// Records how much free memory remained after trimming.
    mutating func gaveBack(leaving idle: Int) {
        self.rest = idle
        self.wasEnough = false
    }
}

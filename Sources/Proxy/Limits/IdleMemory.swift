import CLinux
import NIOPosix
import Synchronization

/// Gives memory back to the system that the process has freed and does not use again.
///
/// The C library gives back what is free at the end of its heaps. After thousands of TLS connections that is next to nothing, since
/// some small object always lies behind them; the pages in between are given back only when asked for.
package final class IdleMemory: Sendable {
    /// Between two looks.
    package static let interval = Duration.seconds(10)
    /// Bytes that may stay free at the end of each heap.
    ///
    /// Unless it is told, the C library raises the number to up to 64 MiB when a large block is freed.
    private static let endMax: CInt = 4 << 20
    /// Blocks of so many bytes are given back as soon as they are freed.
    private static let ownBlock: CInt = 1 << 20

    private let review = Mutex(MemoryReview())

    /// Settles what the C library gives back by itself, and keeps the kernel from undoing that.
    package init() {
        _ = clinux_set_heap(CLINUX_TRIM_THRESHOLD, Self.endMax)
        _ = clinux_set_heap(CLINUX_MAP_THRESHOLD, Self.ownBlock)
        // Debian's kernel joins pages into transparent huge pages, and fills the gaps: unused parts of buffers, and all that was
        // given back. An idle connection with TLS would need three to four times the memory.
        _ = clinux_set_process(CLINUX_NO_HUGE_PAGES, 1, 0, 0, 0)
    }

    /// Looks how much there is, and gives it back where that is worth it.
    ///
    /// A heap is locked meanwhile, so that an event loop may have to wait for some milliseconds; hence it happens on another thread, and
    /// only for memory that has not been used for a while.
    package func look() async {
        try? await NIOThreadPool.singleton.runIfActive {
            self.review.withLock { review in
                guard review.isDue(idle: Self.idleBytes) else { return }
                Self.giveBack()
                review.gaveBack(leaving: Self.idleBytes)
            }
        }
    }

    /// Gives all free pages back.
    static func giveBack() { _ = clinux_trim_heap(0) }

    /// Bytes that are free but still take memory; some others, such as the threads' stacks, may be counted with them.
    private static var idleBytes: Int {
        let heap = clinux_measure_heap()
        let used = Int(clamping: heap.used) + Int(clamping: heap.mapped)
        return max(0, min(Int(clamping: heap.free), (ProcessLimits.ownMemory ?? 0) - used))
    }
}

/// Decides when memory is given back: taking pages anew costs time, so those that are soon used again should stay.
struct MemoryReview {
    /// The fewest bytes that are worth the work.
    static let least = 8 << 20

    /// What cannot be given back, as far as is known.
    private var rest = 0
    /// Whether there was enough at the last look.
    private var wasEnough = false

    /// Whether to give memory back now: there was enough at this look and at the one before.
    mutating func isDue(idle: Int) -> Bool {
        self.rest = min(self.rest, idle)
        let isEnough = idle - self.rest >= Self.least
        defer { self.wasEnough = isEnough }
        return isEnough && self.wasEnough
    }

    /// Notes what was left after memory was given back.
    mutating func gaveBack(leaving idle: Int) {
        self.rest = idle
        self.wasEnough = false
    }
}

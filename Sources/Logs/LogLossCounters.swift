import Synchronization

/// Counts dropped log output.
///
/// A `LogOutput` and its replacement may share an instance, which preserves the totals.
package final class LogLossCounters: Sendable {
    package struct Losses: Sendable, Equatable {
        /// The number of dropped chunks, each of one or more lines.
        package var chunks: UInt64 = 0
        package var bytes: UInt64 = 0
        package var failures: UInt64 = 0

        package init(chunks: UInt64 = 0, bytes: UInt64 = 0, failures: UInt64 = 0) {
            self.chunks = chunks
            self.bytes = bytes
            self.failures = failures
        }
    }

    private let losses = Mutex(Losses())

    package init() {}

    /// The totals so far.
    package var current: Losses { self.losses.withLock { $0 } }

    func recordDropped(chunks: Int, bytes: Int) {
        guard chunks > 0 else { return }
        self.losses.withLock { losses in
            losses.chunks &+= UInt64(chunks)
            losses.bytes &+= UInt64(bytes)
        }
    }

    func recordFailure() {
        self.losses.withLock { $0.failures &+= 1 }
    }
}

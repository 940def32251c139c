import NIOConcurrencyHelpers

/// Delays reports while a reload switches the event loops, which it does one at a time.
///
/// A report during the switch could lack a pool that already serves requests, or list one that does not yet.
final class ReportBarrier: Sendable {
    /// The delayed reports, or nil if no switch is in progress.
    private let waiters: NIOLockedValueBox<[CheckedContinuation<Void, Never>]?> = NIOLockedValueBox(nil)

    /// Delays reports until `body` ends; calls must not overlap.
    func hold<Value>(during body: () async throws -> Value) async rethrows -> Value {
        self.waiters.withLockedValue { $0 = [] }
        defer { for waiter in self.waiters.withLockedValue({ $0.take() }) ?? [] { waiter.resume() } }
        return try await body()
    }

    func wait() async {
        await withCheckedContinuation { continuation in
            let isDelayed: Bool = self.waiters.withLockedValue { waiters in
                waiters?.append(continuation)
                return waiters != nil
            }
            if !isDelayed { continuation.resume() }
        }
    }
}

extension ProxyServer {
    /// Reads the state for a report, once all event loops use the configuration that it describes.
    func withSettledState<Value>(_ read: (inout State) -> Value) async -> Value {
        await self.reportBarrier.wait()
        return self.state.withLockedValue(read)
    }
}

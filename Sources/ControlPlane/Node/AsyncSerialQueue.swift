import NIOConcurrencyHelpers

/// Runs async operations one at a time in FIFO order.
final class AsyncSerialQueue: Sendable {
    /// The maximum number of queued callers.
    private static let maxWaiters = 64

    private struct State {
        var isBusy = false
        var waiters: [CheckedContinuation<Bool, Never>] = []
    }

    private let state = NIOLockedValueBox(State())

    /// Runs `body` exclusively and returns its result, or nil if the queue is full.
    func runUnlessQueueIsFull<Result: Sendable>(_ body: () async -> Result) async -> Result? {
        guard await self.acquireUnlessQueueIsFull() else { return nil }
        defer { self.release() }
        return await body()
    }

    private func acquireUnlessQueueIsFull() async -> Bool {
        await withCheckedContinuation { continuation in
            let isIn: Bool? = self.state.withLockedValue { state in
                guard state.isBusy else {
                    state.isBusy = true
                    return true
                }
                guard state.waiters.count < Self.maxWaiters else { return false }
                state.waiters.append(continuation)
                return nil
            }
            if let isIn { continuation.resume(returning: isIn) }
        }
    }

    private func release() {
        let next = self.state.withLockedValue { state in
            if state.waiters.isEmpty {
                state.isBusy = false
                return nil as CheckedContinuation<Bool, Never>?
            }
            return state.waiters.removeFirst()
        }
        next?.resume(returning: true)
    }
}

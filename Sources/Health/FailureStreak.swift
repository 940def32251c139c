import Synchronization

/// Counts how many exchanges with a backend have failed in a row, for all event loops together.
///
/// The usual case, a success after a success, is one relaxed load and writes nothing.
package final class FailureStreak: Sendable {
    /// A flag bit stored above the failure count, set from ``takeSuccess()`` until the next successful request.
    private static let noSuccessFlag = 1 << 48
    private let failures = Atomic<Int>(noSuccessFlag)
    /// When a request-specific failure was last counted, by request key.
    ///
    /// Holds at most `threshold` entries since the last success.
    private let lastFailureByRequest = Mutex<[UInt64: Duration]>([:])

    package init() {}

    /// Failures since the last success.
    package var count: Int { failures.load(ordering: .relaxed) % Self.noSuccessFlag }

    /// Whether an exchange has succeeded since the last call, or since the beginning.
    package func takeSuccess() -> Bool {
        guard failures.load(ordering: .relaxed) < Self.noSuccessFlag else { return false }
        return failures.bitwiseOr(Self.noSuccessFlag, ordering: .relaxed).oldValue < Self.noSuccessFlag
    }

    /// Resets the failure count after a successful exchange.
    package func recordSuccess() {
        if failures.load(ordering: .relaxed) != 0 { failures.store(0, ordering: .relaxed) }
    }

    /// Records a failure and returns whether the streak is a multiple of `threshold`.
    ///
    /// Exactly one in every `threshold` consecutive calls returns true, even across event loops. A backend that could
    /// not be ejected the first time is thus reported again if it keeps failing.
    package func recordFailure(threshold: Int) -> Bool {
        failures.wrappingAdd(1, ordering: .relaxed).newValue % Self.noSuccessFlag % max(1, threshold) == 0
    }

    /// Records a failure that the request itself may have caused, ignoring repeats of that request within `window`.
    ///
    /// This keeps one client that reloads a broken page from getting a backend ejected. `request` identifies the client
    /// and path, and `now` is monotonic. The result is that of ``recordFailure(threshold:)``.
    package func recordFailure(of request: UInt64, window: Duration, threshold: Int, now: Duration) -> Bool {
        let isCounted = lastFailureByRequest.withLock { requests in
            // Each entry counted as one consecutive failure, so the entries are obsolete once the threshold was reached
            // or a success reset the count.
            if count == 0 || requests.count >= threshold { requests.removeAll(keepingCapacity: true) }
            if let last = requests[request], now - last < window { return false }
            requests[request] = now
            return true
        }
        return isCounted && recordFailure(threshold: threshold)
    }
}

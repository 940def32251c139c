import Synchronization

/// Counts how many exchanges with a backend have failed in a row, for all event loops together.
///
/// The usual case, a success after a success, is one relaxed load and writes nothing.
package final class ConsecutiveFailureCounter: Sendable {
    /// A high bit in the failure counter that means no request has succeeded since the last ``takeSucceededSinceLastCall()``.
    private static let noRecentSuccessBit = 1 << 48
    private let failureCountAndNoSuccessBit = Atomic<Int>(noRecentSuccessBit)
    /// When a failure was last counted for each combination of client and path.
    ///
    /// Holds at most `threshold` entries since the last success.
    private let lastFailureTimeByRequestHash = Mutex<[UInt64: Duration]>([:])

    package init() {}

    /// The number of consecutive failed requests to the backend.
    package var count: Int { failureCountAndNoSuccessBit.load(ordering: .relaxed) % Self.noRecentSuccessBit }

    /// Whether an exchange has succeeded since the last call, or since the beginning.
    package func takeSucceededSinceLastCall() -> Bool {
        guard failureCountAndNoSuccessBit.load(ordering: .relaxed) < Self.noRecentSuccessBit else { return false }
        return failureCountAndNoSuccessBit.bitwiseOr(Self.noRecentSuccessBit, ordering: .relaxed).oldValue
            < Self.noRecentSuccessBit
    }

    /// Resets the failure count after a successful exchange.
    package func recordSuccess() {
        if failureCountAndNoSuccessBit.load(ordering: .relaxed) != 0 {
            failureCountAndNoSuccessBit.store(0, ordering: .relaxed)
        }
    }

    /// Records a failure and returns whether the streak is a multiple of `threshold`.
    ///
    /// Exactly one in every `threshold` consecutive calls returns true, even across event loops. A backend that could
    /// not be ejected the first time is thus reported again if it keeps failing.
    package func recordFailureAndCheckThreshold(_ threshold: Int) -> Bool {
        failureCountAndNoSuccessBit.wrappingAdd(1, ordering: .relaxed).newValue % Self.noRecentSuccessBit
            % max(1, threshold) == 0
    }

    /// Records a failure that the request itself may have caused, ignoring repeats of that request within `window`.
    ///
    /// This keeps one client that reloads a broken page from getting a backend ejected. `requestHash` identifies the client
    /// and path, and `now` is monotonic. The result is that of ``recordFailureAndCheckThreshold(_:)``.
    package func recordFailure(
        requestHash: UInt64,
        ignoringRepeatsWithin window: Duration,
        threshold: Int,
        now: Duration
    ) -> Bool {
        let isCounted = lastFailureTimeByRequestHash.withLock { requests in
            // Clear the record of distinct failed requests after a success, or once it holds `threshold` entries, which bounds its size.
            if count == 0 || requests.count >= threshold { requests.removeAll(keepingCapacity: true) }
            if let last = requests[requestHash], now - last < window { return false }
            requests[requestHash] = now
            return true
        }
        return isCounted && recordFailureAndCheckThreshold(threshold)
    }
}

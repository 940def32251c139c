package import Balancing
import Routing

/// What one event loop has seen of a backend since its last report to the control plane.
///
/// Its methods classify the end of each attempt. An attempt `isAimed` if the client could choose its backend; its
/// outcome is shown to operators but changes no weight. Times are in nanoseconds.
package struct BackendObservation: Sendable {
    package private(set) var outcomes: BackendOutcomes = BackendOutcomes()
    /// The number of attempts that did not fail, including aimed ones.
    package private(set) var served: Int = 0
    /// The number of failures since the last served attempt.
    package private(set) var failureStreak: Int = 0
    package private(set) var lastFailure: BackendFailure?
    /// The round-trip time of a new connection in microseconds, in pools with zones.
    package var roundTrip: Int?
    /// When the latest response head other than a server error arrived, or 0 if none did.
    package var respondedAt: UInt64 = 0

    package init() {}

    /// Records the end of a response that has not counted as a failure.
    ///
    /// `time` is the time to its first byte, or nil if the response preceded the end of the request.
    package mutating func recordResponse(status: Int, isComplete: Bool, time: UInt64?, isAimed: Bool) {
        (self.served, self.failureStreak) = (self.served &+ 1, 0)
        let isSuccess: Bool = status < 400 && isComplete
        if isAimed {
            if isSuccess, let time { self.outcomes.unweightedTimes.record(nanoseconds: time) }
        } else if isSuccess {
            self.outcomes.successes &+= 1
            if let time { self.outcomes.times.record(nanoseconds: time) }
        } else {
            self.outcomes.inconclusive &+= 1
            if status == 429 { self.outcomes.throttled &+= 1 }
        }
    }

    /// Records the first reply in a tunnel, TCP stream or UDP session.
    package mutating func recordReply(after time: UInt64?, isAimed: Bool) {
        (self.served, self.failureStreak) = (self.served &+ 1, 0)
        if !isAimed { self.outcomes.successes &+= 1 }
        if let time { self.outcomes.unweightedTimes.record(nanoseconds: time) }
    }

    package mutating func record(_ failure: BackendFailure, waited: UInt64?, isAimed: Bool) {
        (self.failureStreak, self.lastFailure) = (self.failureStreak + 1, failure)
        if failure == .status(503), !isAimed { self.outcomes.unavailable += 1 }
        switch failure {
        case .status, .grpcStatus, .invalid: if !isAimed { self.outcomes.errors += 1 }
        // Such a request is retried, and a reduced weight would outlast the restart that caused it.
        case .connection(.connectionRefused): break
        case .connection, .timeout:
            if let waited, !isAimed { self.outcomes.patience.record(nanoseconds: waited) }
            self.recordLoss(waited: waited, isAimed: isAimed)
        }
    }

    /// Records that the client gave up after `queued` in the pool's queue and `waited` at the backend.
    ///
    /// This extends no failure streak, since clients also give up on healthy backends, such as during long polls.
    package mutating func recordAbandonment(queued: UInt64, waited: UInt64, isAimed: Bool) {
        if !isAimed { self.outcomes.patience.record(nanoseconds: queued + waited) }
        if waited >= queued {
            self.recordLoss(waited: waited, isAimed: isAimed)
        } else {
            self.outcomes.queueLosses += 1
        }
    }

    /// Records that another backend served the hedge of an attempt that had `waited` for a response.
    package mutating func recordOvertaken(waited: UInt64) {
        (self.failureStreak, self.lastFailure) = (self.failureStreak + 1, .timeout)
        self.outcomes.overtaken += 1
        self.outcomes.waits.record(nanoseconds: waited)
    }

    private mutating func recordLoss(waited: UInt64?, isAimed: Bool) {
        guard !isAimed else { return }
        self.outcomes.losses += 1
        if let waited { self.outcomes.waits.record(nanoseconds: waited) }
    }
}

/// One event loop's report to the control plane.
package struct LoopObservations: Sendable {
    package var backends: [(SharedBackendState, BackendObservation)] = []
    /// The number of requests that timed out or were abandoned because of the queue, by pool name.
    package var queueLosses: [String: Int] = [:]

    package init() {}
}

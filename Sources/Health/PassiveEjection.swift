/// One backend's passive health check state, which ejects it for increasing periods while requests fail.
///
/// As in Envoy's outlier detection, the n-th ejection lasts n times the base, and n drops by one for each base interval
/// without an ejection. Only part of the pool may be ejected at once: if all backends fail, the cause is probably
/// elsewhere, and a few cannot carry the load.
package struct PassiveEjection: Sendable, Equatable {
    /// The limits on the duration and the number of ejections in a pool.
    package struct Limits: Sendable, Equatable {
        /// How long the first ejection lasts, above 0.
        package var baseDuration: Duration
        /// The maximum ejection duration, at least the base duration.
        package var maxDuration: Duration
        /// The maximum percentage of the pool that may be ejected at once.
        package var maxPercent: Int

        package init(baseDuration: Duration, maxDuration: Duration, maxPercent: Int) {
            self.baseDuration = baseDuration
            self.maxDuration = maxDuration
            self.maxPercent = maxPercent
        }

        /// The maximum number of ejected backends: `maxPercent` of the pool but at least one, or none if it is 0 or the
        /// pool has one backend.
        package func maxEjected(of count: Int) -> Int {
            guard maxPercent > 0, count > 1 else { return 0 }
            return max(1, count * min(100, maxPercent) / 100)
        }
    }

    /// The type of failure that caused an ejection.
    package enum Cause: Sendable, Equatable {
        /// Connections were refused or broke, as during a restart.
        ///
        /// A passing health check proves recovery.
        case connections
        /// Other failures, such as an error status or a timeout.
        ///
        /// A passing health check proves nothing.
        case responses
    }

    /// The result of reaching the failure threshold.
    package enum Outcome: Sendable, Equatable {
        /// The backend is ejected until this time.
        case ejected(until: Duration)
        /// The backend is already ejected, and the failed exchange began before that.
        case alreadyEjected
        /// The backend stays in service because the pool's ejection limit is reached.
        case limitReached
    }

    /// When the ejection ends; nil while the backend is in use.
    package private(set) var ejectedUntil: Duration?
    /// The number of ejections that determines the length of the next one.
    private var ejectionCount = 0
    /// The start of the current period without ejections.
    private var lastEjectionEndedAt = Duration.zero
    /// Whether a passing active health check ends the current ejection early.
    private var endsOnPassingCheck = false
    /// When a passing active health check last ended an ejection.
    private var restoredByCheckAt: Duration?

    package init() {}

    package var isActive: Bool { ejectedUntil != nil }

    /// Handles the backend reaching its consecutive failure threshold.
    ///
    /// - Parameters:
    ///   - limits: The pool's limits.
    ///   - isAllowed: Whether fewer than ``Limits/maxEjected(of:)`` backends are ejected.
    ///   - cause: The type of the failures.
    ///   - servedAt: When a request last succeeded, if ever.
    ///   - now: The monotonic time.
    /// - Returns: Whether the backend was ejected.
    package mutating func handleFailureThreshold(
        _ limits: Limits,
        isAllowed: Bool,
        cause: Cause = .responses,
        servedAt: Duration? = nil,
        now: Duration
    ) -> Outcome {
        guard !isActive else { return .alreadyEjected }
        guard isAllowed else { return .limitReached }
        ejectionCount = max(0, ejectionCount - intervalsSinceLastEjection(of: limits.baseDuration, now: now)) + 1
        let duration = min(limits.baseDuration * ejectionCount, limits.maxDuration)
        // Cap the count at the maximum duration, since a higher one would only take longer to decay.
        if duration == limits.maxDuration {
            ejectionCount = Int((limits.maxDuration / limits.baseDuration).rounded(.up))
        }
        ejectedUntil = now + duration
        // If no request has succeeded since a check ended an ejection, the checks are missing the problem.
        let isHealthCheckReliable = restoredByCheckAt.map { back in servedAt.map { $0 > back } ?? false } ?? true
        endsOnPassingCheck = cause == .connections && isHealthCheckReliable
        return .ejected(until: now + duration)
    }

    /// Handles a passing active health check and returns whether it ended an ejection.
    package mutating func checkSucceeded(now: Duration) -> Bool {
        guard isActive, endsOnPassingCheck else { return false }
        restoredByCheckAt = now
        return end(now: now)
    }

    /// Ends an expired ejection and returns whether it did.
    package mutating func endIfExpired(now: Duration) -> Bool {
        guard let ejectedUntil, ejectedUntil <= now else { return false }
        return end(now: ejectedUntil)
    }

    /// Ends the ejection, even before its time; returns whether there was one.
    package mutating func end(now: Duration) -> Bool {
        guard isActive else { return false }
        ejectedUntil = nil
        lastEjectionEndedAt = now
        return true
    }

    /// The number of whole base intervals since the last ejection ended, at most the number of counted ejections.
    private func intervalsSinceLastEjection(of base: Duration, now: Duration) -> Int {
        guard ejectionCount > 0, base > .zero else { return 0 }
        return Int(min(Double(ejectionCount), max(0, (now - lastEjectionEndedAt) / base)))
    }
}

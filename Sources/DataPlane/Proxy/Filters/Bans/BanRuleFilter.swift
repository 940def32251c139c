import Base
import ClientLimits
import HTTPWire
import Routing

/// Applies one `ban` rule: rejects clients that are banned by the rule's key, and counts the offenses of the others.
final class BanRuleFilter: HTTPFilter {
    private let rule: CompiledBanRule

    init(_ rule: CompiledBanRule) { self.rule = rule }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard !context.hasProxyProtocolLocalCommand, let candidate = self.rule.makeOffenseTracker(for: request) else {
            return .next
        }
        if candidate.isBanned { return .reject(RequestRejection(.banned, usesRouteSettings: true)) }
        context.state(BanRuleOutcomeReporter.self).offenseTrackers.append(candidate)
        return .next
    }
}

/// Reports a request's outcome to the `ban` rules that may count it as an offense.
final class BanRuleOutcomeReporter: FilterState {
    var offenseTrackers: [BanRuleOffenseTracker] = []
    fileprivate var rejectionCause: FilterRejectionCause?

    override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) {
        defer {
            self.offenseTrackers.removeAll(keepingCapacity: true)
            self.rejectionCause = nil
        }
        guard completed.error != .banned else { return }
        let outcome = BanRuleOffenseTracker.Outcome(
            status: completed.status,
            isLocalResponse: completed.isLocal,
            error: completed.error,
            cause: self.rejectionCause
        )
        for candidate in self.offenseTrackers { candidate.record(outcome, now: WallClock.unixMilliseconds) }
    }
}

extension FilterContext {
    /// Reports to the `ban` rules why a filter rejects the request.
    func setRejectionCause(_ cause: FilterRejectionCause) {
        self.state(BanRuleOutcomeReporter.self).rejectionCause = cause
    }
}

import NIOCore

/// How one backend of the demo behaves, from when it started; confined to its event loop.
final class DemoBehaviour {
    /// What a request leads to.
    enum Reaction: Equatable {
        case answer(status: Int, after: TimeAmount)
        /// The connection closed without an answer.
        case hangUp
    }

    private let kind: DemoBackendKind
    private let start: NIODeadline
    private var queue = WorkQueue(workers: 8)
    /// Requests that have not ended.
    private(set) var inFlight = 0
    private(set) var requests = 0
    /// Requests that were not answered.
    private(set) var failures = 0
    /// Whether a backend that fails at times does not do so now.
    var isCalm = false

    init(_ kind: DemoBackendKind, start: NIODeadline) {
        self.kind = kind
        self.start = start
    }

    /// What a health check leads to.
    func healthReaction(now: NIODeadline) -> Reaction {
        .answer(status: isFailing(now) ? 503 : 200, after: .zero)
    }

    /// Begins a request; `luck`, from 0 to 1, is how hard it is.
    func begin(now: NIODeadline, luck: Double) -> Reaction {
        let others = inFlight
        inFlight += 1
        requests += 1
        if isFailing(now) {
            failures += 1
            return .hangUp
        }
        // From half the mean to one and a half of it.
        let factor = 0.5 + luck
        func work(_ milliseconds: Double) -> TimeAmount { .microseconds(Int64(milliseconds * factor * 1_000)) }
        switch kind {
        case .steady, .flaky: return .answer(status: 200, after: queue.wait(for: work(40), now: now))
        case .slow: return .answer(status: 200, after: queue.wait(for: work(80), now: now))
        // Quadratic: twice the work at a time makes each piece take four times as long.
        case .weak: return .answer(status: 200, after: work(min(10 + 20 * Double(others * others), 2_000)))
        }
    }

    func end() {
        inFlight -= 1
    }

    private func isFailing(_ now: NIODeadline) -> Bool {
        guard kind == .flaky, !isCalm else { return false }
        // Not at once: a start that is seen well comes first.
        return (1...2).contains((now - start).nanoseconds / 1_000_000_000 % 5)
    }
}

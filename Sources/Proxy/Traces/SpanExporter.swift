import ApusConfiguration
import Logging
import NIOConcurrencyHelpers
import Tracing

/// Sends spans to a collector, outside the event loops: however slow the collector is, no request waits for it.
final class SpanExporter: Sendable {
    private struct State {
        var queue = SpanQueue(limit: 0)
        var collector: Collector?
        /// Whether tracing has ended, so that spans which the collector does not take at once are given up.
        var isRetired = false
        var isSending = false
        /// What is wrong with the collector now.
        var trouble: String?
        var told = Told()
    }

    /// What was logged last.
    private struct Told {
        var trouble: String?
        var lost: UInt64 = 0
        var time: ContinuousClock.Instant?
    }

    /// The time between two log lines: where something has changed, and where more was lost.
    private static let tellingIntervals = (change: Duration.seconds(10), loss: Duration.seconds(60))
    /// How long sending the last spans may take when the node shuts down.
    private static let lastPatience = Duration.seconds(3)

    private let state = NIOLockedValueBox(State())
    private let start = ContinuousClock.now
    private let logger: Logger

    init(logger: Logger) { self.logger = logger }

    /// What became of all spans so far.
    var counts: SpanQueue.Counts { self.state.withLockedValue { $0.queue.counts } }

    /// The configuration in force has another collector, or none: what waits goes to the last one.
    func use(_ collector: Collector?) {
        self.state.withLockedValue { state in
            state.isRetired = collector == nil
            guard let collector else { return }
            state.collector = collector
            state.queue.limit = collector.traces.queueSize
            state.queue.hurry()
        }
    }

    func take(_ batch: SpanBatch) { self.state.withLockedValue { $0.queue.add(batch) } }

    /// Sends what is due, unless that is under way; returns at once.
    func proceed() {
        let isFree = self.state.withLockedValue { state in
            defer { state.isSending = true }
            return !state.isSending
        }
        guard isFree else { return }
        Task {
            while await self.sendNext(now: self.seconds, within: Collector.patience) {}
            self.state.withLockedValue { $0.isSending = false }
            self.tell()
        }
    }

    /// Sends the last spans, as far as the collector takes them in a moment.
    func finish() async {
        let end = ContinuousClock.now + Self.lastPatience
        while .now < end, await self.sendNext(now: .infinity, within: end - .now) {}
        self.state.withLockedValue { $0.queue.drop() }
        self.tell(isEnd: true)
    }

    private var seconds: Double { (ContinuousClock.now - self.start) / .seconds(1) }

    /// Sends one message; false when there is none, or when the collector has not taken it.
    private func sendNext(now: Double, within time: Duration) async -> Bool {
        let next = self.state.withLockedValue { state in
            state.collector.map { ($0, state.queue.take(now: now)) }
        }
        guard let (collector, message) = next, !message.isEmpty else { return false }
        let (outcome, trouble) = await collector.send(message, within: time)
        return self.state.withLockedValue { state in
            state.queue.settle(message, outcome, now: self.seconds)
            state.trouble = trouble
            guard case .postponed = outcome else { return true }
            if state.isRetired { state.queue.drop() }
            return false
        }
    }

    /// Tells an operator what has become wrong, how much was lost, and when all is well again; not for each span.
    private func tell(isEnd: Bool = false) {
        let news = self.state.withLockedValue { state -> (trouble: String?, wasTrouble: Bool, lost: UInt64)? in
            let told = state.told
            let hasChanged = (state.trouble == nil) != (told.trouble == nil)
            let interval = hasChanged ? Self.tellingIntervals.change : Self.tellingIntervals.loss
            let isDue = isEnd || told.time.map { .now - $0 >= interval } ?? true
            let all = state.queue.counts.refused + state.queue.counts.dropped
            guard isDue, all > told.lost || hasChanged else { return nil }
            state.told = Told(trouble: state.trouble, lost: all, time: .now)
            return (state.trouble, told.trouble != nil, all - told.lost)
        }
        guard let news else { return }
        let lost = "\(news.lost)"
        if let trouble = news.trouble {
            self.logger.warning(
                "the collector does not take all spans",
                metadata: ["reason": "\(trouble)", "lost": "\(lost)"]
            )
        } else if news.wasTrouble {
            self.logger.notice("the collector takes all spans again", metadata: ["lost": "\(lost)"])
        } else {
            self.logger.warning("spans were lost, since the collector was too slow", metadata: ["lost": "\(lost)"])
        }
    }
}

import ApusConfiguration
import Logging
import NIOConcurrencyHelpers
import Tracing

/// Exports spans off the event loops, so that a slow collector never delays requests.
final class SpanExporter: Sendable {
    private struct State {
        var queue = SpanQueue(limit: 0)
        var collector: OTLPClient?
        /// Whether tracing was disabled, so that failed exports are dropped rather than retried.
        var isTracingDisabled = false
        var isSending = false
        /// The error of the last export, if it failed.
        var lastError: String?
        var lastLogged = LoggedState()
    }

    /// The exporter's status at the time of the last log message.
    private struct LoggedState {
        var errorMessage: String?
        var lostSpanCount: UInt64 = 0
        var time: ContinuousClock.Instant?
    }

    /// The minimum time between log messages about a status change, and about further losses.
    private static let logIntervals = (change: Duration.seconds(10), loss: Duration.seconds(60))
    private static let shutdownTimeout = Duration.seconds(3)

    private let state = NIOLockedValueBox(State())
    private let startTime = ContinuousClock.now
    private let logger: Logger

    init(logger: Logger) { self.logger = logger }

    /// The cumulative span counts by outcome.
    var counts: SpanQueue.Counts { self.state.withLockedValue { $0.queue.counts } }

    /// Switches to a new collector.
    ///
    /// If it is nil, queued spans still go to the previous one.
    func setCollector(_ collector: OTLPClient?) {
        self.state.withLockedValue { state in
            state.isTracingDisabled = collector == nil
            guard let collector else { return }
            state.collector = collector
            state.queue.limit = collector.settings.queueSize
            state.queue.resetBackoff()
        }
    }

    func enqueue(_ batch: SpanBatch) { self.state.withLockedValue { $0.queue.add(batch) } }

    /// Starts a background export unless one is running.
    func exportPending() {
        let isFree = self.state.withLockedValue { state in
            defer { state.isSending = true }
            return !state.isSending
        }
        guard isFree else { return }
        Task {
            while await self.sendNextExportRequest(now: self.elapsedSeconds, within: OTLPClient.exportTimeout) {}
            self.state.withLockedValue { $0.isSending = false }
            self.logStatus()
        }
    }

    /// Exports the remaining spans within the shutdown timeout, and drops the rest.
    func finish() async {
        let end = ContinuousClock.now + Self.shutdownTimeout
        while .now < end, await self.sendNextExportRequest(now: .infinity, within: end - .now) {}
        self.state.withLockedValue { $0.queue.dropAll() }
        self.logStatus(isShuttingDown: true)
    }

    private var elapsedSeconds: Double { (ContinuousClock.now - self.startTime) / .seconds(1) }

    /// Sends one request.
    ///
    /// Returns false if nothing is due or the export must be retried.
    private func sendNextExportRequest(now: Double, within time: Duration) async -> Bool {
        let next = self.state.withLockedValue { state in
            state.collector.map { ($0, state.queue.takeBatchesForExport(now: now)) }
        }
        guard let (collector, message) = next, !message.isEmpty else { return false }
        let (outcome, trouble) = await collector.send(message, within: time)
        return self.state.withLockedValue { state in
            state.queue.complete(message, outcome, now: self.elapsedSeconds)
            state.lastError = trouble
            guard case .retryable = outcome else { return true }
            if state.isTracingDisabled { state.queue.dropAll() }
            return false
        }
    }

    /// Logs export failures, lost spans and recovery, with rate limiting.
    private func logStatus(isShuttingDown: Bool = false) {
        let news = self.state.withLockedValue { state -> (trouble: String?, wasTrouble: Bool, lost: UInt64)? in
            let logged = state.lastLogged
            let hasChanged = (state.lastError == nil) != (logged.errorMessage == nil)
            let interval = hasChanged ? Self.logIntervals.change : Self.logIntervals.loss
            let isDue = isShuttingDown || logged.time.map { .now - $0 >= interval } ?? true
            let all = state.queue.counts.rejected + state.queue.counts.dropped
            guard isDue, all > logged.lostSpanCount || hasChanged else { return nil }
            state.lastLogged = LoggedState(errorMessage: state.lastError, lostSpanCount: all, time: .now)
            return (state.lastError, logged.errorMessage != nil, all - logged.lostSpanCount)
        }
        guard let news else { return }
        let lost = "\(news.lost)"
        if let trouble = news.trouble {
            self.logger.warning(
                "failed to export spans",
                metadata: ["reason": "\(trouble)", "lost": "\(lost)"]
            )
        } else if news.wasTrouble {
            self.logger.notice("span export recovered", metadata: ["lost": "\(lost)"])
        } else {
            self.logger.warning("dropped spans because the collector is too slow", metadata: ["lost": "\(lost)"])
        }
    }
}

import ApusConfiguration
import Backends
import Logging
import NIOConcurrencyHelpers
import Tracing

/// Exports spans off the event loops, so that a slow collector never delays requests.
final class SpanExporter: Sendable {
    private struct State {
        var queue = SpanQueue(maxQueuedBytes: 0)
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

    /// The minimum intervals between log messages: `change` for span export failing or recovering, and `loss` for
    /// dropped spans.
    private static let minLogIntervals = (change: Duration.seconds(10), loss: Duration.seconds(60))
    private static let shutdownTimeout = Duration.seconds(3)

    /// The size of the queue that needs no grant, so that a working collector gets its spans while memory is short.
    static let minQueuedBytes: Int = 1 << 20

    /// The queued spans, which are ``OptionalMemory``.
    let budget: BufferBudget = BufferBudget()
    private let state = NIOLockedValueBox(State())
    private let startTime = ContinuousClock.now
    private let logger: Logger

    init(logger: Logger) { self.logger = logger }

    /// The cumulative span counts by outcome.
    var counts: SpanQueue.Counts { self.state.withLockedValue { $0.queue.spanCounts } }

    /// Switches to a new collector.
    ///
    /// If it is nil, queued spans still go to the previous one.
    func setCollector(_ collector: OTLPClient?) {
        self.update { state in
            state.isTracingDisabled = collector == nil
            guard let collector else { return }
            state.collector = collector
            state.queue.resetBackoff()
        }
    }

    func enqueue(_ batch: SpanBatch) { self.update { $0.queue.add(batch) } }

    /// Drops the oldest spans until the rest fit the node's memory.
    func reclaim() { self.update { _ in } }

    /// Changes the queue within its configured size and its grant, and counts the difference.
    private func update<Result>(_ change: (inout State) -> Result) -> Result {
        self.state.withLockedValue { state in
            let grant: Int = max(Self.minQueuedBytes, self.budget.bufferedBytes + self.budget.unusedGrant)
            state.queue.maxQueuedBytes = min(state.collector?.settings.maxQueuedBytes ?? 0, grant)
            defer { self.budget.add(state.queue.queuedBytes - self.budget.bufferedBytes) }
            return change(&state)
        }
    }

    /// Starts a background export unless one is running.
    func exportPending() {
        let isFree = self.state.withLockedValue { state in
            guard state.collector != nil else { return false }
            defer { state.isSending = true }
            return !state.isSending
        }
        guard isFree else { return }
        Task {
            while await self.sendNextExportRequest(now: self.elapsedSeconds, timeout: OTLPClient.exportTimeout) {}
            self.state.withLockedValue { $0.isSending = false }
            self.logStatus()
        }
    }

    /// Exports the remaining spans within the shutdown timeout, and drops the rest.
    func finish() async {
        let end = ContinuousClock.now + Self.shutdownTimeout
        while .now < end, await self.sendNextExportRequest(now: .infinity, timeout: end - .now) {}
        self.update { $0.queue.dropAll() }
        self.logStatus(isShuttingDown: true)
    }

    private var elapsedSeconds: Double { (ContinuousClock.now - self.startTime) / .seconds(1) }

    /// Sends one OTLP export request.
    ///
    /// Returns false if no spans are due or the export must be retried.
    private func sendNextExportRequest(now: Double, timeout: Duration) async -> Bool {
        let next = self.update { state in
            state.collector.map { ($0, state.queue.takeBatchesForExport(now: now)) }
        }
        guard let (collector, message) = next, !message.isEmpty else { return false }
        let (outcome, errorMessage) = await collector.send(message, timeout: timeout)
        return self.update { state in
            state.queue.recordExportResult(message, outcome, now: self.elapsedSeconds)
            state.lastError = errorMessage
            guard case .retryable = outcome else { return true }
            if state.isTracingDisabled { state.queue.dropAll() }
            return false
        }
    }

    /// Logs export failures, lost spans and recovery, with rate limiting.
    private func logStatus(isShuttingDown: Bool = false) {
        let statusChange = self.state.withLockedValue {
            state -> (errorMessage: String?, wasFailing: Bool, lost: UInt64)? in
            let logged = state.lastLogged
            let hasChanged = (state.lastError == nil) != (logged.errorMessage == nil)
            let interval = hasChanged ? Self.minLogIntervals.change : Self.minLogIntervals.loss
            let isDue = isShuttingDown || logged.time.map { .now - $0 >= interval } ?? true
            let all = state.queue.spanCounts.rejected + state.queue.spanCounts.dropped
            guard isDue, all > logged.lostSpanCount || hasChanged else { return nil }
            state.lastLogged = LoggedState(errorMessage: state.lastError, lostSpanCount: all, time: .now)
            return (state.lastError, logged.errorMessage != nil, all - logged.lostSpanCount)
        }
        guard let statusChange else { return }
        let lost = "\(statusChange.lost)"
        if let errorMessage = statusChange.errorMessage {
            self.logger.warning(
                "failed to export spans",
                metadata: ["reason": "\(errorMessage)", "lost": "\(lost)"]
            )
        } else if statusChange.wasFailing {
            self.logger.notice("span export recovered", metadata: ["lost": "\(lost)"])
        } else {
            self.logger.warning("dropped spans because the collector is too slow", metadata: ["lost": "\(lost)"])
        }
    }
}

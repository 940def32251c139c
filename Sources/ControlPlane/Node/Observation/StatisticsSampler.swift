import Base
import Cluster
import Control
import Discovery
import Logging
import Logs
import NIOConcurrencyHelpers
import NIOCore
import Proxy
import ServiceLifecycle
import Statistics

/// Samples the data plane's traffic counters and serves them to other cluster members.
///
/// It samples every five seconds, and more often while a client such as the dashboard is polling.
final class StatisticsSampler: Service {
    /// Returns how long sampled statistics may be reused, given how long one sampling takes.
    ///
    /// Slow samples are reused for longer, because sampling thousands of backends every second would use much of a CPU
    /// core.
    static func maxSampleAge(samplingCost: Duration) -> Duration {
        min(.seconds(5), max(.milliseconds(900), samplingCost * 20))
    }
    /// How long the faster sampling rate continues after a client's last statistics query.
    private static let fastSamplingDurationAfterQuery = Duration.seconds(30)
    /// The time between two data points of the traffic history, in milliseconds.
    private static let historyStepMilliseconds = UInt64(TrafficHistory.stepSeconds) * 1_000
    /// The thread that takes all samples.
    ///
    /// Sampling thousands of pools needs megabytes of temporary memory, which glibc retains for each thread that used it.
    private static let executor: SingleThreadExecutor = SingleThreadExecutor()

    private struct State {
        var rateMeter = TrafficRateMeter()
        var history = TrafficHistory()
        var localErrors: LocalErrorMeter = LocalErrorMeter()
        var listSizes: BackendListSizeTracker = BackendListSizeTracker()
        var poolFailures: PoolFailureMeter = PoolFailureMeter()
        /// This node's full statistics with current rates, or nil while no dashboard or `apus top` is watching.
        var report: NodeReport?
        /// This node's latest statistics, serialized to save memory while nothing polls them; used for another member's first query.
        ///
        /// Each element is a partial `NodeReport`: the last has everything except pools, and the others each have a
        /// batch of pools. Pools that never had a request omit their backends.
        var packedReport: [[UInt8]] = []
        /// The time at which fast sampling ends unless a client queries statistics again.
        var fastSamplingUntil = Duration.zero
        /// The running task that samples the traffic counters, shared by concurrent callers.
        var sampleTask: Task<Void, Never>?
        /// How long the last sampling of the data plane's traffic counters took.
        var lastSamplingDuration = Duration.zero
        var sampledAt: Duration = .zero
    }

    private let proxy: ProxyServer
    private let readiness: NodeReadiness
    private let discovery: Discovery
    private let activity: ActivityFilter = ActivityFilter()
    private let state = NIOLockedValueBox(State())
    /// The errors of configuration sources other than the main file.
    let dynamicSourceErrors = NIOLockedValueBox<[ConfigurationSourceDiagnostic]>([])
    /// The latest statistics reports from other cluster members.
    let memberStatisticsCache = MemberStatisticsCache()
    let backendSurvey: BackendSurvey

    static var now: Duration { .nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds)) }

    /// Creates a sampler, which starts with ``run()`` or the first query.
    init(of proxy: ProxyServer, readiness: NodeReadiness, discovery: Discovery) {
        self.readiness = readiness
        self.discovery = discovery
        self.proxy = proxy
        self.backendSurvey = BackendSurvey(proxy: proxy)
    }

    /// Records the traffic history at the end of each five-second interval.
    ///
    /// All nodes do so at the same wall clock times.
    func run() async throws {
        await cancelWhenGracefulShutdown {
            while !Task.isCancelled {
                let rest = Self.historyStepMilliseconds - WallClock.unixMilliseconds % Self.historyStepMilliseconds
                guard (try? await Task.sleep(for: .milliseconds(Int64(rest)))) != nil else { return }
                await withTaskExecutorPreference(Self.executor) { await self.recordHistoryStep() }
            }
        }
    }

    /// Repeats the last sample if no counter can have changed and sampling is expensive, and returns whether it did.
    private func repeatSampleIfIdle() -> Bool {
        let isIdle: Bool = !self.activity.hasActivity(in: self.proxy)
        return self.state.withLockedValue { state in
            guard isIdle, state.report == nil, state.lastSamplingDuration > .milliseconds(10),
                Self.now - state.sampledAt < .seconds(60), var sample = state.rateMeter.latestSample
            else { return false }
            sample.time = Self.now
            state.rateMeter.add(sample)
            state.localErrors.repeatLatestSample(at: sample.time)
            return true
        }
    }

    private func recordHistoryStep() async {
        if !self.repeatSampleIfIdle() { await self.takeOrAwaitSample() }
        let number = TrafficHistory.lastCompleteTimeStep(at: WallClock.unixMilliseconds)
        self.state.withLockedValue { state in
            guard let last = state.rateMeter.latestSample else { return }
            state.history.add(state.rateMeter.currentRates, forKeys: last.statsKeys, timeStep: number)
        }
    }

    // MARK: Sampling

    /// Returns this node's statistics, cached for about one second, or up to five if many backends make sampling slow.
    func report() async -> NodeReport {
        if self.recordQueryAndCheckIfSampleIsStale() { await self.takeOrAwaitSample() }
        // A sample that started before this query may have stored no full report, so sample again.
        if self.state.withLockedValue({ $0.report == nil }) { await self.takeOrAwaitSample() }
        return self.currentReport
    }

    /// Returns this node's traffic history of the last 15 minutes.
    ///
    /// `clockOffsetSteps` moves the data points in time to correct for the requesting member's clock skew.
    func timeSeries(of backend: TrafficStatsKey?, afterStep step: UInt64, clockOffsetSteps: Int64 = 0) -> TimeSeriesSet
    {
        self.state.withLockedValue { $0.history }.timeSeries(
            of: backend,
            afterTimeStep: step,
            clockOffsetInSteps: clockOffsetSteps
        )
    }

    /// Handles another member's statistics query, or returns nil if it is malformed.
    ///
    /// The cluster's event loop cannot wait for a sample, so the member gets the latest statistics now and fresher ones
    /// on its next query.
    func respondToMemberQuery(_ query: [UInt8]) -> [UInt8]? {
        guard let query = BinaryPacker.decode(StatisticsQuery.self, in: query) else { return nil }
        switch query.requestedContent {
        case .report:
            if let name = query.pool {
                let pool: PoolReport? = self.backendSurvey.stateOnControlLoop(ofPool: name)
                return BinaryPacker.encode(NodeReport(pools: pool.map { [$0] } ?? []))
            }
            if self.recordQueryAndCheckIfSampleIsStale() { Task { await self.takeOrAwaitSample() } }
            return BinaryPacker.encode(self.currentReport)
        case .timeSeries:
            let backend = query.backend.map { TrafficStatsKey(.backend, query.pool ?? "", $0) }
            let shift = query.requesterClockOffsetInSteps(now: WallClock.unixMilliseconds)
            return BinaryPacker.encode(
                self.timeSeries(of: backend, afterStep: query.lastKnownTimeStep, clockOffsetSteps: shift)
            )
        case nil:
            return nil
        }
    }

    /// Extends fast sampling after a client's query, and returns whether a new sample is needed.
    private func recordQueryAndCheckIfSampleIsStale() -> Bool {
        self.state.withLockedValue { state in
            state.fastSamplingUntil = Self.now + Self.fastSamplingDurationAfterQuery
            guard state.report != nil, let last = state.rateMeter.latestSample else { return true }
            return Self.now - last.time > Self.maxSampleAge(samplingCost: state.lastSamplingDuration)
        }
    }

    /// The latest sample, which does not make sampling faster as ``report()`` does.
    var currentReport: NodeReport {
        let (whole, packed, rateMeter) = self.state.withLockedValue { ($0.report, $0.packedReport, $0.rateMeter) }
        var report = whole ?? Self.unpack(packed, withRatesOf: rateMeter)
        report.sourceDiagnostics = self.dynamicSourceErrors.withLockedValue { $0 }
        report.problems = self.state.withLockedValue { $0.localErrors.problems }
        report.problems += NodeProblem.current(self.readiness, self.discovery, fileErrors: self.proxy.fileErrors)
        report.recentLogMessages = NodeLog.shared.recentMessages.retainedMessages.map { message in
            LoggedMessage(unixSeconds: message.time, level: message.level.rawValue, text: message.text)
        }
        return report
    }

    private static func pack(_ report: NodeReport) -> [UInt8] {
        // Copy the array to drop its spare capacity.
        BinaryPacker.encode(report).withUnsafeBufferPointer { Array($0) }
    }

    private static func unpack(_ packed: [[UInt8]], withRatesOf rateMeter: TrafficRateMeter) -> NodeReport {
        let chunks = packed.compactMap { BinaryPacker.decode(NodeReport.self, in: $0) }
        var report = chunks.last ?? NodeReport()
        report.pools = chunks.flatMap(\.pools)
        rateMeter.applyRates(to: &report)
        return report
    }

    /// Samples the data plane's counters.
    ///
    /// Concurrent callers share one sample.
    private func takeOrAwaitSample() async {
        let sampleTask = self.state.withLockedValue { state in
            let sampleTask = state.sampleTask ?? Task(executorPreference: Self.executor) { await self.takeSample() }
            state.sampleTask = sampleTask
            return sampleTask
        }
        await sampleTask.value
    }

    private func takeSample() async {
        let start = Self.now
        let isWatched = self.state.withLockedValue { start < $0.fastSamplingUntil }
        var (counted, pools, packed) = (TrafficCounterSampleBuilder(), [PoolReport](), [[UInt8]]())
        var errors: LocalErrorMeter.Counts = LocalErrorMeter.Counts()
        var listSizes: BackendListSizeTracker = self.state.withLockedValue { $0.listSizes }
        var poolFailures: PoolFailureMeter = self.state.withLockedValue { $0.poolFailures }
        listSizes.beginSample()
        poolFailures.beginSample()
        var report = await self.proxy.report(includesAllBackends: isWatched) { batch in
            var some: [PoolReport] = listSizes.record(batch, at: start)
            poolFailures.record(&some, at: start)
            counted.add(some)
            errors.add(pools: some)
            if isWatched { pools += some } else { packed.append(Self.pack(NodeReport(pools: some))) }
        }
        let time = Self.now
        counted.add(report)
        errors.add(listeners: report.listeners)
        errors.isLimitedByMemory =
            self.proxy.overloadMonitor.isLimitedByMemory || self.proxy.overloadMonitor.isMemoryShort
        if isWatched { swap(&report.pools, &pools) } else { packed.append(Self.pack(report)) }
        self.state.withLockedValue { state in
            state.rateMeter.add(counted, at: time)
            state.localErrors.add(errors, at: time)
            (state.listSizes, state.poolFailures) = (listSizes, poolFailures)
            if isWatched { state.rateMeter.applyRates(to: &report) }
            (state.report, state.packedReport) = (isWatched ? report : nil, packed)
            state.sampleTask = nil
            state.sampledAt = time
            state.lastSamplingDuration = Self.now - start
        }
    }
}

import Base
import Cluster
import Logging
import Logs
import NIOConcurrencyHelpers
import NIOCore
import Proxy
import ServiceLifecycle
import Statistics

/// Samples the data plane's counters and serves them to other members.
///
/// It samples every five seconds, and more often while a client is watching.
final class StatisticsSampler: Service {
    /// The maximum age of statistics sent to a watching client, scaled by the cost of sampling.
    ///
    /// Sampling thousands of backends every second would use much of a CPU.
    static func maxSampleAge(cost: Duration) -> Duration { min(.seconds(5), max(.milliseconds(900), cost * 20)) }
    /// How long the faster sampling rate continues after a client's last statistics query.
    private static let fastSamplingDuration = Duration.seconds(30)
    /// The length of a history step in milliseconds.
    private static let stepMilliseconds = UInt64(TrafficHistory.stepSeconds) * 1_000

    private struct State {
        var rateMeter = TrafficRateMeter()
        var history = TrafficHistory()
        /// The full report with current rates, or nil while no client is watching.
        var report: NodeReport?
        /// The serialized report kept to save memory while no client is watching, and used for a member's first query.
        ///
        /// Each element is a packed `NodeReport` with counters: first batches of pools, then everything else. Pools
        /// that never had a request omit their backends.
        var packedReport: [[UInt8]] = []
        /// The time at which fast sampling ends unless a client queries statistics again.
        var fastSamplingUntil = Duration.zero
        /// The sample in progress, which concurrent callers share.
        var sampleTask: Task<Void, Never>?
        /// The duration of the last sample.
        var sampleDuration = Duration.zero
    }

    private let proxy: ProxyServer
    private let state = NIOLockedValueBox(State())
    /// The errors of configuration sources other than the main file.
    let sourceErrors = NIOLockedValueBox<[OriginDiagnostic]>([])
    /// The latest reports from other members.
    let memberCache = MemberStatisticsCache()

    /// The monotonic time.
    static var now: Duration { .nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds)) }

    /// Creates a sampler, which starts with ``run()`` or the first query.
    init(of proxy: ProxyServer) { self.proxy = proxy }

    /// Records each history step as it ends.
    ///
    /// All nodes do so at the same wall clock times.
    func run() async throws {
        await cancelWhenGracefulShutdown {
            while !Task.isCancelled {
                let rest = Self.stepMilliseconds - WallClock.milliseconds % Self.stepMilliseconds
                guard (try? await Task.sleep(for: .milliseconds(Int64(rest)))) != nil else { return }
                await self.sample()
                let number = TrafficHistory.lastCompleteStep(at: WallClock.milliseconds)
                self.state.withLockedValue { state in
                    guard let last = state.rateMeter.latestSample else { return }
                    state.history.add(state.rateMeter.currentRates, of: last.subjects, step: number)
                }
            }
        }
    }

    // MARK: Sampling

    /// Returns this node's statistics, cached for about one second, or up to five if many backends make sampling slow.
    func report() async -> NodeReport {
        if self.extendFastSampling() { await self.sample() }
        // A sample that started before this query may have stored no full report, so sample again.
        if self.state.withLockedValue({ $0.report == nil }) { await self.sample() }
        return self.currentReport
    }

    /// Returns this node's traffic history of the last 15 minutes.
    ///
    /// `shift` offsets the steps to match the requester's clock.
    func timeSeries(of backend: TrafficSubject?, after step: UInt64, shift: Int64 = 0) -> TimeSeriesSet {
        self.state.withLockedValue { $0.history }.timeSeries(of: backend, after: step, shift: shift)
    }

    /// Handles another member's statistics query, or returns nil if it is malformed.
    ///
    /// The cluster's event loop cannot wait for a sample, so the member gets the latest statistics now and fresher ones
    /// on its next query.
    func handleQuery(_ query: [UInt8]) -> [UInt8]? {
        guard let query = Packer.value(StatisticsQuery.self, in: query) else { return nil }
        switch query.content {
        case .report:
            if self.extendFastSampling() { Task { await self.sample() } }
            return Packer.bytes(self.currentReport)
        case .timeSeries:
            let backend = query.backend.map { TrafficSubject(.backend, query.pool ?? "", $0) }
            let shift = query.stepsAhead(of: WallClock.milliseconds)
            return Packer.bytes(self.timeSeries(of: backend, after: query.after, shift: shift))
        case nil:
            return nil
        }
    }

    /// Extends fast sampling after a client's query, and returns whether a new sample is needed.
    private func extendFastSampling() -> Bool {
        self.state.withLockedValue { state in
            state.fastSamplingUntil = Self.now + Self.fastSamplingDuration
            guard state.report != nil, let last = state.rateMeter.latestSample else { return true }
            return Self.now - last.time > Self.maxSampleAge(cost: state.sampleDuration)
        }
    }

    private var currentReport: NodeReport {
        let (whole, packed, rateMeter) = self.state.withLockedValue { ($0.report, $0.packedReport, $0.rateMeter) }
        var report = whole ?? Self.unpack(packed, withRatesOf: rateMeter)
        report.originErrors = self.sourceErrors.withLockedValue { $0 }
        report.messages = NodeLog.shared.recentMessages.all.map { message in
            LoggedMessage(time: message.time, level: message.level.rawValue, text: message.text)
        }
        return report
    }

    private static func pack(_ report: NodeReport) -> [UInt8] {
        // Copy the array to drop its spare capacity.
        Packer.bytes(report).withUnsafeBufferPointer { Array($0) }
    }

    private static func unpack(_ packed: [[UInt8]], withRatesOf rateMeter: TrafficRateMeter) -> NodeReport {
        let chunks = packed.compactMap { Packer.value(NodeReport.self, in: $0) }
        var report = chunks.last ?? NodeReport()
        report.pools = chunks.flatMap(\.pools)
        rateMeter.applyRates(into: &report)
        return report
    }

    /// Samples the data plane's counters.
    ///
    /// Concurrent callers share one sample.
    private func sample() async {
        let sampleTask = self.state.withLockedValue { state in
            let sampleTask = state.sampleTask ?? Task { await self.takeSample() }
            state.sampleTask = sampleTask
            return sampleTask
        }
        await sampleTask.value
    }

    private func takeSample() async {
        let start = Self.now
        let isWatched = self.state.withLockedValue { start < $0.fastSamplingUntil }
        var (counted, pools, packed) = (CounterSampleBuilder(), [PoolReport](), [[UInt8]]())
        var report = await self.proxy.report(includesAllBackends: isWatched) { some in
            counted.add(some)
            if isWatched { pools += some } else { packed.append(Self.pack(NodeReport(pools: some))) }
        }
        let time = Self.now
        counted.add(report)
        if isWatched { swap(&report.pools, &pools) } else { packed.append(Self.pack(report)) }
        self.state.withLockedValue { state in
            state.rateMeter.add(counted, at: time)
            if isWatched { state.rateMeter.applyRates(into: &report) }
            (state.report, state.packedReport) = (isWatched ? report : nil, packed)
            state.sampleTask = nil
            state.sampleDuration = Self.now - start
        }
    }
}

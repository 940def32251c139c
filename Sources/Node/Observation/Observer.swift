import Base
import Cluster
import Logging
import Logs
import NIOConcurrencyHelpers
import NIOCore
import Proxy
import ServiceLifecycle
import Statistics

/// Reads the data plane's counters every five seconds, and more often while somebody watches; answers members that ask for them.
final class Observer: Service {
    /// How old numbers may be that are sent to somebody who watches, by what it costs to read them: thousands of backends would
    /// keep a good part of a processor busy each second.
    static func ageMax(cost: Duration) -> Duration { min(.seconds(5), max(.milliseconds(900), cost * 20)) }
    /// How long somebody counts as watching after a question.
    private static let watchTime = Duration.seconds(30)
    /// Milliseconds of a step of the history.
    private static let step = UInt64(History.stepSeconds) * 1_000

    private struct State {
        var readings = Readings()
        var history = History()
        /// With the present rates as its traffic; nil while nobody watches.
        var report: NodeReport?
        /// What a member gets at its first question meanwhile.
        ///
        /// Its pools, some at a time, and then the rest, each packed as a report with counts. Pools that never had a request have no
        /// backends there.
        var packed: [[UInt8]] = []
        /// Until when somebody counts as watching.
        var watchedUntil = Duration.zero
        /// The reading of the counters that is under way; all who ask meanwhile wait for it.
        var look: Task<Void, Never>?
        /// How long the last one took.
        var cost = Duration.zero
    }

    private let proxy: ProxyServer
    private let state = NIOLockedValueBox(State())
    /// What is wrong with what others than the configuration file add.
    let faults = NIOLockedValueBox<[OriginFault]>([])
    /// What other members answered last.
    let replies = Replies()

    /// The monotonic time.
    static var now: Duration { .nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds)) }

    /// Begins with ``run()``, or when somebody asks.
    init(of proxy: ProxyServer) { self.proxy = proxy }

    /// Notes each step of the history when it is over; all nodes do so at the same moments of the wall clock.
    func run() async throws {
        await cancelWhenGracefulShutdown {
            while !Task.isCancelled {
                let rest = Self.step - WallClock.milliseconds % Self.step
                guard (try? await Task.sleep(for: .milliseconds(Int64(rest)))) != nil else { return }
                await self.look()
                let number = History.lastStep(at: WallClock.milliseconds)
                self.state.withLockedValue { state in
                    guard let last = state.readings.last else { return }
                    state.history.add(state.readings.present, of: last.subjects, step: number)
                }
            }
        }
    }

    // MARK: Looking

    /// This node's report, at most a second old where it has few backends.
    func report() async -> NodeReport {
        if self.noteWatcher() { await self.look() }
        // That look may have begun while nobody watched.
        if self.state.withLockedValue({ $0.report == nil }) { await self.look() }
        return self.present
    }

    /// What happened here in the last quarter of an hour.
    ///
    /// `shift`: How many steps later they count for who asks.
    func courses(of backend: TallySubject?, after step: UInt64, shift: Int64 = 0) -> Courses {
        self.state.withLockedValue { $0.history }.courses(of: backend, after: step, shift: shift)
    }

    /// Answers another member; nil for a question that makes no sense.
    ///
    /// The event loop of the cluster cannot wait for a reading, so a member gets the last numbers, and newer ones when it asks
    /// again.
    func answer(_ question: [UInt8]) -> [UInt8]? {
        guard let question = Packer.value(MemberQuestion.self, in: question) else { return nil }
        switch question.content {
        case .numbers:
            if self.noteWatcher() { Task { await self.look() } }
            return Packer.bytes(self.present)
        case .courses:
            let backend = question.backend.map { TallySubject(.backend, question.pool ?? "", $0) }
            let shift = question.stepsAhead(of: WallClock.milliseconds)
            return Packer.bytes(self.courses(of: backend, after: question.after, shift: shift))
        case nil:
            return nil
        }
    }

    /// Notes that somebody has asked for the report; returns whether it has to be read anew.
    private func noteWatcher() -> Bool {
        self.state.withLockedValue { state in
            state.watchedUntil = Self.now + Self.watchTime
            guard state.report != nil, let last = state.readings.last else { return true }
            return Self.now - last.time > Self.ageMax(cost: state.cost)
        }
    }

    private var present: NodeReport {
        let (whole, packed, readings) = self.state.withLockedValue { ($0.report, $0.packed, $0.readings) }
        var report = whole ?? Self.unpack(packed, withRatesOf: readings)
        report.faults = self.faults.withLockedValue { $0 }
        report.messages = NodeLog.shared.recent.all.map { message in
            LoggedMessage(time: message.time, level: message.level.rawValue, text: message.text)
        }
        return report
    }

    private static func pack(_ report: NodeReport) -> [UInt8] {
        // Without the room that the bytes have gained while they grew.
        Packer.bytes(report).withUnsafeBufferPointer { Array($0) }
    }

    private static func unpack(_ packed: [[UInt8]], withRatesOf readings: Readings) -> NodeReport {
        let pieces = packed.compactMap { Packer.value(NodeReport.self, in: $0) }
        var report = pieces.last ?? NodeReport()
        report.pools = pieces.flatMap(\.pools)
        readings.putRates(into: &report)
        return report
    }

    /// Reads the data plane's counters; callers that come while this is under way wait for the same reading.
    private func look() async {
        let look = self.state.withLockedValue { state in
            let look = state.look ?? Task { await self.lookAlone() }
            state.look = look
            return look
        }
        await look.value
    }

    private func lookAlone() async {
        let start = Self.now
        let isWatched = self.state.withLockedValue { start < $0.watchedUntil }
        var (counted, pools, packed) = (CountedTraffic(), [PoolReport](), [[UInt8]]())
        var report = await self.proxy.report(isWhole: isWatched) { some in
            counted.add(some)
            if isWatched { pools += some } else { packed.append(Self.pack(NodeReport(pools: some))) }
        }
        let time = Self.now
        counted.add(report)
        if isWatched { swap(&report.pools, &pools) } else { packed.append(Self.pack(report)) }
        self.state.withLockedValue { state in
            state.readings.add(counted, at: time)
            if isWatched { state.readings.putRates(into: &report) }
            (state.report, state.packed) = (isWatched ? report : nil, packed)
            state.look = nil
            state.cost = Self.now - start
        }
    }
}

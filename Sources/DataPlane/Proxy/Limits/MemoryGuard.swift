import Backends
import Base
import Logging
import NIOCore
import Synchronization

/// Keeps stalled transfers from taking the node past its memory limit: frees optional memory, then ends the slowest.
///
/// Back-pressure bounds each transfer, but a few HTTP/2 connections can stall thousands within a second, too fast for
/// ``OverloadMonitor``. So after a stall, memory is measured more often the closer it is to the limit.
final class MemoryGuard: Sendable {
    /// The ``MemoryUsage/pressure`` at which transfers are ended, which is before the node rejects connections.
    static let threshold: Double = 0.85
    /// The fastest growth to expect from one event loop, in bytes per millisecond.
    private static let maxGrowthRate: Int = 2 << 20
    static let minDelayMilliseconds: Int = 5
    /// How long memory is watched after the last stall.
    private static let watchMilliseconds: Int = 1_000

    private struct State {
        /// The memory use that stalled transfers were last found not to explain.
        var unexplainedUsage: Double = 0
        var throttle: LogThrottle<String> = LogThrottle()
    }

    private let limit: Atomic<Int> = Atomic(.max)
    private let hasNewStall: Atomic<Bool> = Atomic(false)
    private let isWatching: Atomic<Bool> = Atomic(false)
    /// Whether the last measurement calls for ending transfers.
    private let needsRelief: Atomic<Bool> = Atomic(false)
    /// When the last measurement becomes too old to rely on, in monotonic nanoseconds.
    private let measurementExpiry: Atomic<UInt64> = Atomic(0)
    private let state: Mutex<State> = Mutex(State())
    private let usedBytes: @Sendable () -> Int
    private let logger: Logger

    init(logger: Logger, usedBytes: @escaping @Sendable () -> Int = { ProcessLimits.anonymousMemoryBytes ?? 0 }) {
        (self.logger, self.usedBytes) = (logger, usedBytes)
    }

    func setLimit(_ bytes: Int) { self.limit.store(bytes, ordering: .relaxed) }

    /// Reports a stall, and starts watching on the worker's event loop unless another does so; callable from any thread.
    func watch(from worker: Worker) {
        if !self.hasNewStall.load(ordering: .relaxed) { self.hasNewStall.store(true, ordering: .relaxed) }
        self.checkOnce(from: worker)
    }

    /// Measures memory unless it is being watched already; callable from any thread.
    func checkOnce(from worker: Worker) {
        guard !self.isWatching.load(ordering: .relaxed), !self.isWatching.exchange(true, ordering: .relaxed) else {
            return
        }
        worker.eventLoop.execute { self.check(on: worker, quietMilliseconds: Self.watchMilliseconds) }
    }

    /// Whether HTTP/2 connections must stop reading until transfers have been ended.
    ///
    /// Their open windows could otherwise fill the remaining memory in that time.
    func pausesReads(on worker: Worker) -> Bool {
        guard self.isWatching.load(ordering: .relaxed) else { return false }
        // The watching event loop may be late.
        if worker.now > self.measurementExpiry.load(ordering: .relaxed) { _ = self.measure(on: worker) }
        return self.needsRelief.load(ordering: .relaxed)
    }

    /// Returns the memory in use, and the milliseconds until it could reach the threshold.
    private func measure(on worker: Worker) -> (usage: MemoryUsage, delay: Int) {
        let limit: Int = self.limit.load(ordering: .relaxed)
        let usage: MemoryUsage = worker.optionalMemory.update(usedBytes: self.usedBytes(), limit: limit)
        let time: Int = Int((Self.threshold - usage.fraction) * Double(limit)) / Self.maxGrowthRate / worker.loopCount
        let delay: Int = min(Self.watchMilliseconds, max(Self.minDelayMilliseconds, time))
        let hasGrown: Bool = self.state.withLock { state in
            if usage.pressure < AdaptiveConnectionLimit.memoryLowWatermark { state.unexplainedUsage = 0 }
            return usage.pressure >= state.unexplainedUsage + AdaptiveConnectionLimit.minMemoryUsageGrowth
        }
        self.needsRelief.store(usage.pressure >= Self.threshold && hasGrown, ordering: .relaxed)
        self.measurementExpiry.store(worker.now + UInt64(delay) * 1_000_000, ordering: .relaxed)
        return (usage, delay)
    }

    private func check(on worker: Worker, quietMilliseconds: Int) {
        let quiet: Int = self.hasNewStall.exchange(false, ordering: .relaxed) ? 0 : quietMilliseconds
        guard quiet <= Self.watchMilliseconds, !worker.isStopped else {
            return self.isWatching.store(false, ordering: .relaxed)
        }
        let delay: Int = self.measure(on: worker).delay
        worker.optionalMemory.reclaim(from: worker).flatMap { self.relieveIfNeeded(on: worker) }.whenComplete { _ in
            worker.eventLoop.scheduleTask(in: .milliseconds(Int64(delay))) {
                self.check(on: worker, quietMilliseconds: quiet + delay)
            }
        }
    }

    /// Returns free memory to the OS, and ends transfers on all event loops if that is not enough.
    private func relieveIfNeeded(on worker: Worker) -> EventLoopFuture<Void> {
        let loop: any EventLoop = worker.eventLoop
        guard self.needsRelief.load(ordering: .relaxed) else { return loop.makeSucceededVoidFuture() }
        HeapTrimmer.trim()
        let usage: MemoryUsage = self.measure(on: worker).usage
        guard usage.pressure >= Self.threshold else { return loop.makeSucceededVoidFuture() }
        let lists: [EventLoopFuture<[StalledTransfer]>] = worker.allWorkers.map { other in
            other.eventLoop.submit { StalledTransfer.all(on: other) }
        }
        return EventLoopFuture.whenAllSucceed(lists, on: loop).flatMap { lists in
            let victims: [StalledTransfer] = StalledTransfer.victims(among: Array(lists.joined()), usage: usage)
            self.record(victims, usage: usage.pressure)
            return EventLoopFuture.andAllComplete(victims.map { $0.end() }, on: loop)
        }
    }

    private func record(_ victims: [StalledTransfer], usage: Double) {
        guard let first = victims.first else { return self.state.withLock { $0.unexplainedUsage = usage } }
        guard self.state.withLock({ $0.throttle.allow("memory", at: PoolSupervisor.now) }) else { return }
        var fields: Logger.Metadata = [
            "client": "\(first.clientAddress)", "count": "\(victims.count)",
            "remedy": "add memory, or set client_limit",
        ]
        fields["pool"] = first.pool.map { .string($0) }
        self.logger.error("memory limit nearly reached; ending the slowest transfers", metadata: fields)
    }
}

import Glibc
import Synchronization

/// The timer that periodic jobs share, so that an idle process wakes once for all of them.
///
/// Each `Task.sleep` wakes threads about four times. Here one thread wakes per tick, and resumes only tasks with work.
package enum Ticker {
    /// The time between ticks.
    package static let resolution: Duration = .microseconds(Self.tickMicroseconds)
    private static let tickMicroseconds: Int = 100_000

    final class Waiter: Sendable {
        let ticksPerPoll: Int
        /// Checks the condition and returns whether it has resumed the task.
        private let check: @Sendable () -> Bool
        /// Locked during a check, so that none is running once the wait is over.
        private let isOver: Mutex<Bool> = Mutex(false)

        init(ticksPerPoll: Int, check: @escaping @Sendable () -> Bool) {
            self.ticksPerPoll = ticksPerPoll
            self.check = check
        }

        func poll() { self.isOver.withLock { isOver in if !isOver { isOver = self.check() } } }

        func end() { self.isOver.withLock { $0 = true } }
    }

    private struct State {
        var waiters: [Waiter] = []
        var hasThread: Bool = false
    }

    private static let state: Mutex<State> = Mutex(State())

    /// Checks a condition at every multiple of an interval, until it holds.
    ///
    /// - Parameters:
    ///   - interval: The longest time between checks. The first check may come at any time within it.
    ///   - condition: Runs on a shared thread, so it must not block. It is never called after this function returns.
    /// - Returns: False if the task is canceled.
    package static func wait(every interval: Duration, until condition: @escaping @Sendable () -> Bool = { true })
        async -> Bool
    {
        let (stream, continuation) = AsyncStream<Void>.makeStream()
        let waiter: Waiter = Waiter(ticksPerPoll: self.ticks(in: interval)) {
            guard condition() else { return false }
            continuation.finish()
            return true
        }
        guard interval >= self.resolution, self.add(waiter) else {
            while (try? await Task.sleep(for: interval)) != nil { if condition() { return true } }
            return false
        }
        for await _ in stream {}
        waiter.end()
        self.state.withLock { $0.waiters.removeAll { $0 === waiter } }
        return !Task.isCancelled
    }

    /// Runs a job that does not block at every multiple of an interval, until the task is canceled.
    package static func run(every interval: Duration, _ job: @escaping @Sendable () -> Void) async {
        _ = await self.wait(every: interval) {
            job()
            return false
        }
    }

    /// Checks at once the conditions that are checked at every tick; a condition must not call this.
    package static func pollNow() {
        for waiter in self.state.withLock({ $0.waiters }) where waiter.ticksPerPoll == 1 { waiter.poll() }
    }

    private static func ticks(in duration: Duration) -> Int { self.microseconds(in: duration) / self.tickMicroseconds }

    /// Avoids the 128-bit arithmetic of `Duration`, which is a large part of an idle tick.
    private static func microseconds(in duration: Duration) -> Int {
        let (seconds, attoseconds): (Int64, Int64) = duration.components
        return Int(seconds * 1_000_000 + attoseconds / 1_000_000_000_000)
    }

    /// Returns false if the thread cannot be started.
    private static func add(_ waiter: Waiter) -> Bool {
        self.state.withLock { state in
            if !state.hasThread { state.hasThread = DetachedThread.start { self.runThread() } == 0 }
            if state.hasThread { state.waiters.append(waiter) }
            return state.hasThread
        }
    }

    private static func runThread() {
        let start: ContinuousClock.Instant = .now
        var last: Int = 0
        while true {
            let rest: Int = self.tickMicroseconds * (last + 1) - self.microseconds(in: .now - start)
            if rest > 0 { usleep(UInt32(rest) + 1) }
            let tick: Int = self.ticks(in: .now - start)
            let waiters: [Waiter] = self.state.withLock { state in
                state.hasThread = !state.waiters.isEmpty
                return state.waiters
            }
            guard !waiters.isEmpty else { return }
            // After a stall, each waiter is polled once for all the ticks that it has missed.
            for waiter in waiters where tick / waiter.ticksPerPoll > last / waiter.ticksPerPoll { waiter.poll() }
            last = tick
        }
    }
}

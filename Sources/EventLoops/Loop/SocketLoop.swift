import CLinux
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import Synchronization
import Systemd

/// The data plane's epoll-based event loop, which runs sockets, tasks and timers on a dedicated thread.
///
/// SwiftNIO's loops can watch only channels. A channel per UDP session would cost 4 KB plus a receive buffer and
/// deliver datagrams one by one, and a TCP channel costs more than all the rest of a short request. Here a UDP session
/// costs a descriptor and a few hundred bytes, datagrams are batched per system call, and registering a connection
/// takes one call. To other code this is a normal `EventLoop`; code that needs a channel uses ``SocketChannel``.
package final class SocketLoop: @unchecked Sendable {
    /// The maximum number of socket events per iteration.
    private static let maxEvents = 256
    /// The epoll user data that identifies ``wakeupFD``.
    private static let wakeupToken = UInt64.max
    /// The value of ``thread`` after the thread has ended.
    private static let noThread = UInt.max

    /// The queue of tasks submitted to the loop by other threads.
    private struct Mailbox {
        var tasks: [@Sendable () -> Void] = []
        /// Whether the thread has ended, so that further tasks would not be run.
        var isClosed = false
    }

    private let epollFD: CInt
    /// An eventfd that wakes the thread when there are tasks.
    private let wakeupFD: CInt
    /// The pool with the loop's single thread.
    let threadPool = NIOThreadPool(numberOfThreads: 1)
    private let thread = Atomic<UInt>(0)
    private let mailbox = NIOLockedValueBox(Mailbox())
    /// Whether there may be tasks in the mailbox.
    private let hasRemoteTasks = Atomic(false)
    private let lastTimerID = Atomic<UInt64>(0)

    // The following properties are used by the loop's thread only.

    private let events = UnsafeMutablePointer<clinux_event>.allocate(capacity: SocketLoop.maxEvents)
    private var sourceTable = SocketSourceTable()
    private var scheduledTasks = ScheduledTaskQueue()
    /// Tasks that were added on the loop's own thread.
    private var localTasks = DoubleBufferedList<() -> Void>()
    private var closedSources = DoubleBufferedList<SocketSource>()
    /// Sockets that yielded with work left for the next loop iteration.
    private var unfinishedSources = DoubleBufferedList<SocketSource>()
    /// Sources to resume after this iteration's events are handled.
    private var deferredSources = DoubleBufferedList<SocketSource>()
    private var isHandlingEvents = false
    /// The receive buffers of all connections.
    let inputBuffers = InputBuffers()
    let writeBatcher = WriteBatcher()
    private var isShuttingDown = false
    /// All input that arrived by this time has been read, so earlier timeouts cannot be caused by loop lag.
    private var drainedUntil = NIODeadline.uptimeNanoseconds(0)
    /// The number of consecutive polls that filled the event array, and when the first began.
    private var saturatedPolls = (count: 0, since: NIODeadline.uptimeNanoseconds(0))
    /// The number of events in the current iteration.
    package private(set) var eventCount = 0
    /// Called after an iteration has read all ready sockets.
    private let iterationEnded: () -> Void
    /// Whether the loop has no thread and is polled from another event loop.
    private let isEmbedded: Bool

    private init(epollFD: CInt, wakeupFD: CInt, isEmbedded: Bool, iterationEnded: @escaping () -> Void) {
        self.epollFD = epollFD
        self.wakeupFD = wakeupFD
        self.isEmbedded = isEmbedded
        self.iterationEnded = iterationEnded
    }

    deinit {
        self.events.deallocate()
        if self.isEmbedded { self.closeDescriptors() }
    }

    private func closeDescriptors() {
        Glibc.close(self.wakeupFD)
        Glibc.close(self.epollFD)
    }

    /// Creates a loop whose thread runs until `shutdownGracefully`.
    ///
    /// `iterationEnded` is called on that thread after each iteration's socket events. Throws `SystemFailure` if no
    /// file descriptor is available.
    package static func start(iterationEnded: @escaping () -> Void = {}) throws -> SocketLoop {
        let loop = try self.make(isEmbedded: false, iterationEnded: iterationEnded)
        loop.threadPool.start()
        loop.threadPool.submit { _ in loop.run() }
        return loop
    }

    /// Creates a loop without a thread, for connections owned by code on a SwiftNIO event loop.
    ///
    /// It must be created, used and polled (``pollOnce()``) on that loop's thread. Throws `SystemFailure` if no file
    /// descriptor is available.
    package static func embedded() throws -> SocketLoop {
        let loop = try self.make(isEmbedded: true) {}
        loop.thread.store(pthread_self(), ordering: .relaxed)
        return loop
    }

    private static func make(isEmbedded: Bool, iterationEnded: @escaping () -> Void) throws -> SocketLoop {
        let epollFD = clinux_epoll_create(O_CLOEXEC)
        guard epollFD >= 0 else { throw SystemFailure(call: "epoll_create1", errno: errno) }
        let wakeupFD = clinux_eventfd(0, O_CLOEXEC | O_NONBLOCK)
        guard wakeupFD >= 0 else {
            let failure = SystemFailure(call: "eventfd", errno: errno)
            Glibc.close(epollFD)
            throw failure
        }
        var event = clinux_event(events: CLINUX_READABLE, data: Self.wakeupToken)
        _ = clinux_epoll_control(epollFD, CLINUX_WATCH, wakeupFD, &event)
        return SocketLoop(epollFD: epollFD, wakeupFD: wakeupFD, isEmbedded: isEmbedded, iterationEnded: iterationEnded)
    }

    // MARK: Sockets, on the thread

    /// Registers a socket for level-triggered read events; returns false if the kernel is out of memory.
    ///
    /// `isShared` sets EPOLLEXCLUSIVE, for sockets that other loops or processes also wait on.
    package func watch(_ socket: CInt, for source: SocketSource, isShared: Bool = false) -> Bool {
        assert(self.isOnThread)
        let events = isShared ? CLINUX_READABLE | CLINUX_EXCLUSIVE : CLINUX_READABLE
        var event = clinux_event(events: events, data: self.sourceTable.add(source, for: socket))
        return clinux_epoll_control(self.epollFD, CLINUX_WATCH, socket, &event) == 0
    }

    /// Registers a socket for edge-triggered events; returns false if the kernel is out of memory.
    ///
    /// The source must handle each event fully or remember it. `writable` adds EPOLLOUT. `isRegistered` modifies an
    /// existing registration.
    func watchEdgeTriggered(of socket: CInt, for source: SocketSource, writable: Bool, isRegistered: Bool = false)
        -> Bool
    {
        assert(self.isOnThread)
        var events = CLINUX_CHANGES | CLINUX_READABLE | CLINUX_FINISHED | CLINUX_URGENT
        if writable { events |= CLINUX_WRITABLE }
        var event = clinux_event(events: events, data: self.sourceTable.add(source, for: socket))
        let operation = isRegistered ? CLINUX_WATCH_OTHERWISE : CLINUX_WATCH
        return clinux_epoll_control(self.epollFD, operation, socket, &event) == 0
    }

    /// Closes a socket; no further event of it is reported.
    package func close(_ socket: CInt) {
        assert(self.isOnThread)
        self.sourceTable.remove(socket)
        Glibc.close(socket)
    }

    package func unwatch(_ socket: CInt) {
        assert(self.isOnThread)
        self.sourceTable.remove(socket)
        var event = clinux_event(events: 0, data: 0)
        _ = clinux_epoll_control(self.epollFD, CLINUX_UNWATCH, socket, &event)
    }

    /// Retains a closed source until the iteration ends, since pending events may refer to it, and then notifies it.
    package func retainUntilIterationEnds(_ source: SocketSource) {
        assert(self.isOnThread)
        self.closedSources.append(source)
    }

    /// Resumes a source in the next iteration, after all sources with events.
    func resumeNextIteration(_ source: SocketSource) {
        assert(self.isOnThread)
        guard !source.isResumeScheduled else { return }
        source.isResumeScheduled = true
        self.unfinishedSources.append(source)
    }

    /// Resumes a source after this iteration's events, which saves a poll, or else in the next iteration.
    package func resumeSoon(_ source: SocketSource) {
        assert(self.isOnThread)
        guard self.isHandlingEvents else { return self.resumeNextIteration(source) }
        guard !source.isResumeScheduled else { return }
        source.isResumeScheduled = true
        self.deferredSources.append(source)
    }

    /// Notifies closed sources that the iteration has ended, including any that close as a result.
    ///
    /// Must not be called by a source.
    package func endIteration() {
        while !self.closedSources.isEmpty {
            let sources = self.closedSources.take()
            for source in sources { source.iterationEnded() }
            self.closedSources.recycle(sources)
        }
    }

    // MARK: Tasks

    /// Whether the caller is on the event loop's thread, or that thread has exited.
    var isOnThread: Bool {
        let thread = self.thread.load(ordering: .relaxed)
        return thread == pthread_self() || thread == Self.noThread
    }

    /// Runs a task on the loop's thread, soon.
    func perform(_ task: @escaping @Sendable () -> Void) {
        if self.thread.load(ordering: .relaxed) == pthread_self() {
            self.localTasks.append(task)
            return
        }
        let isTaken = self.mailbox.withLockedValue { mailbox in
            guard !mailbox.isClosed else { return false }
            mailbox.tasks.append(task)
            if mailbox.tasks.count == 1 {
                self.hasRemoteTasks.store(true, ordering: .releasing)
                var one: UInt64 = 1
                _ = write(self.wakeupFD, &one, MemoryLayout<UInt64>.size)
            }
            return true
        }
        // After shutdown, run the task inline so that no caller waits forever. No loop code runs concurrently.
        if !isTaken { task() }
    }

    func nextTimerID() -> UInt64 { self.lastTimerID.wrappingAdd(1, ordering: .relaxed).newValue }

    /// Schedules a task; to be called on the loop's thread.
    func perform(_ number: UInt64, at deadline: NIODeadline, _ task: @escaping () -> Void) {
        assert(self.isOnThread)
        self.scheduledTasks.add(number, at: deadline, task)
    }

    /// Schedules a task at a monotonic time in nanoseconds, without a future.
    ///
    /// Returns the timer's ID.
    package func setTimer(at time: UInt64, _ task: @escaping () -> Void) -> UInt64 {
        let number = self.nextTimerID()
        self.perform(number, at: .uptimeNanoseconds(time), task)
        return number
    }

    /// Cancels a scheduled task; to be called on the loop's thread.
    package func cancelTimer(_ number: UInt64) {
        assert(self.isOnThread)
        self.scheduledTasks.remove(number)
    }

    /// Ends the thread after it has run all tasks added so far.
    package func initiateShutdown() { self.perform { self.isShuttingDown = true } }

    // MARK: The thread

    private func run() {
        self.thread.store(pthread_self(), ordering: .relaxed)
        while !self.isShuttingDown { self.runIteration(waits: true) }
        for source in self.sourceTable.sources { source.loopEnded() }
        self.performTasks(isLast: true)
        self.sourceTable = SocketSourceTable()
        self.unfinishedSources = DoubleBufferedList()
        self.thread.store(Self.noThread, ordering: .relaxed)
        self.closeDescriptors()
    }

    /// Runs one non-blocking iteration of an embedded loop and returns whether there were events.
    ///
    /// Must not be called by a source.
    package func pollOnce() -> Bool {
        self.runIteration(waits: false)
        return self.eventCount > 0
    }

    /// Runs one iteration.
    ///
    /// If `waits`, the thread sleeps until there is work.
    private func runIteration(waits: Bool) {
        self.handleSocketEvents(waits: waits)
        self.performTasks()
        self.runDueTimers()
        self.endIteration()
    }

    private func handleSocketEvents(waits: Bool) {
        let unfinishedSources = self.unfinishedSources.take()
        defer { self.unfinishedSources.recycle(unfinishedSources) }
        for source in unfinishedSources { source.isResumeScheduled = false }
        let start = NIODeadline.now()
        let isIdle = waits && unfinishedSources.isEmpty && self.localTasks.isEmpty
        let timeout = isIdle ? self.millisecondsToNextTimer(from: start) : 0
        let count = Int(clinux_epoll_wait(self.epollFD, self.events, CInt(Self.maxEvents), timeout))
        self.updateDrainedTime(count, since: start)
        self.eventCount = max(0, count)
        guard count > 0 || !unfinishedSources.isEmpty else { return }
        let now = NIODeadline.now().uptimeNanoseconds
        self.isHandlingEvents = true
        self.writeBatcher.beginBatch()
        for index in 0..<max(0, count) {
            let event = self.events[index]
            if event.data != Self.wakeupToken {
                self.sourceTable.source(forToken: event.data)?.becameReady(
                    SocketEvents(rawValue: event.events),
                    now: now
                )
                self.writeBatcher.sendIfDue()
            } else {
                var wakeups: UInt64 = 0
                _ = read(self.wakeupFD, &wakeups, MemoryLayout<UInt64>.size)
            }
        }
        self.resume(unfinishedSources, now: now)
        self.isHandlingEvents = false
        self.resumeDeferred(now: now)
        self.writeBatcher.endBatch()
        self.iterationEnded()
    }

    /// Resumes the given socket sources, skipping any that were scheduled again in the meantime.
    private func resume(_ sources: [SocketSource], now: UInt64) {
        for source in sources where !source.isResumeScheduled {
            source.becameReady([], now: now)
            self.writeBatcher.sendIfDue()
        }
    }

    /// Resumes the sources deferred during event handling.
    ///
    /// Further deferrals wait for the next iteration.
    private func resumeDeferred(now: UInt64) {
        guard !self.deferredSources.isEmpty else { return }
        let deferredSources = self.deferredSources.take()
        for source in deferredSources { source.isResumeScheduled = false }
        self.resume(deferredSources, now: now)
        self.deferredSources.recycle(deferredSources)
    }

    /// Advances ``drainedUntil`` after a poll that returned `count` events.
    ///
    /// `count` is negative after a signal such as SIGCONT. Input that arrived during the stop is then still unread.
    private func updateDrainedTime(_ count: Int, since start: NIODeadline) {
        guard count >= 0 else { return }
        guard count == Self.maxEvents || self.saturatedPolls.count > 0 else { return self.drainedUntil = start }
        if self.saturatedPolls.count == 0 { self.saturatedPolls.since = start }
        self.saturatedPolls.count += 1
        // Epoll rotates through ready sockets, so timers fire late but are not starved under saturation.
        guard count < Self.maxEvents || self.saturatedPolls.count * Self.maxEvents > self.sourceTable.size else {
            return
        }
        self.drainedUntil = count < Self.maxEvents ? start : self.saturatedPolls.since
        self.saturatedPolls.count = 0
    }

    /// The maximum rounds of tasks per iteration, so that tasks that keep adding tasks cannot starve sockets.
    private static let maxTaskRounds = 8

    /// Runs the pending tasks.
    ///
    /// At shutdown it also runs all tasks that they submit.
    private func performTasks(isLast: Bool = false) {
        for task in self.takeRemoteTasks(isLast: isLast) { task() }
        var rounds = 0
        while !self.localTasks.isEmpty || isLast && !self.closedSources.isEmpty, isLast || rounds < Self.maxTaskRounds {
            let tasks = self.localTasks.take()
            for task in tasks { task() }
            self.localTasks.recycle(tasks)
            if isLast { self.endIteration() }
            rounds += 1
        }
    }

    private func takeRemoteTasks(isLast: Bool) -> [@Sendable () -> Void] {
        // The flag avoids the lock when no other thread has added a task.
        guard self.hasRemoteTasks.exchange(false, ordering: .acquiring) || isLast else { return [] }
        return self.mailbox.withLockedValue { mailbox in
            mailbox.isClosed = isLast
            defer { mailbox.tasks = [] }
            return mailbox.tasks
        }
    }

    /// Runs due timers only after earlier input has been read, so that a process stall causes no false timeouts.
    private func runDueTimers() {
        while let task = self.scheduledTasks.takeDue(now: self.drainedUntil) { task() }
    }

    /// The time until the next scheduled task, rounded up; -1 when there is none.
    private func millisecondsToNextTimer(from now: NIODeadline) -> CInt {
        guard let next = self.scheduledTasks.nextDeadline else { return -1 }
        let left = (next - now).nanoseconds
        return left <= 0 ? 0 : CInt(clamping: (left + 999_999) / 1_000_000)
    }
}

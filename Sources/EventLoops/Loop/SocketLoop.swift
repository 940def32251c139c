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
    private static let eventsMax = 256
    /// The epoll user data that identifies ``wakeupFD``.
    private static let bellName = UInt64.max
    /// The value of ``thread`` after the thread has ended.
    private static let nobody = UInt.max

    /// Tasks from other threads.
    private struct Mailbox {
        var tasks: [@Sendable () -> Void] = []
        /// Whether the thread has ended, so that further tasks would not be run.
        var isClosed = false
    }

    private let poller: CInt
    /// An eventfd that wakes the thread when there are tasks.
    private let bell: CInt
    /// The pool with the loop's single thread.
    let threads = NIOThreadPool(numberOfThreads: 1)
    private let thread = Atomic<UInt>(0)
    private let mailbox = NIOLockedValueBox(Mailbox())
    /// Whether there may be tasks in the mailbox.
    private let hasMail = Atomic(false)
    private let alarmNumber = Atomic<UInt64>(0)

    // The following properties are used by the loop's thread only.

    private let events = UnsafeMutablePointer<clinux_event>.allocate(capacity: SocketLoop.eventsMax)
    private var table = SocketSourceTable()
    private var alarms = ScheduledTaskQueue()
    /// Tasks that were added on the loop's own thread.
    private var ownTasks = DoubleBufferedList<() -> Void>()
    private var ended = DoubleBufferedList<SocketSource>()
    /// Sources that yielded with work left for the next iteration.
    private var unfinished = DoubleBufferedList<SocketSource>()
    /// Sources to resume after this iteration's events are handled.
    private var recalled = DoubleBufferedList<SocketSource>()
    private var isServingEvents = false
    /// The receive buffers of all connections.
    let input = InputBuffers()
    let outbox = WriteBatcher()
    private var isEnding = false
    /// All input that arrived by this time has been read, so earlier timeouts cannot be caused by loop lag.
    private var servedTime = NIODeadline.uptimeNanoseconds(0)
    /// The number of consecutive polls that filled the event array, and when the first began.
    private var fullTurns = (count: 0, since: NIODeadline.uptimeNanoseconds(0))
    /// The number of events in the current iteration.
    package private(set) var eventCount = 0
    /// Called after an iteration has read all ready sockets.
    private let turnEnded: () -> Void
    /// Whether the loop has no thread and is polled from another event loop.
    private let isGuest: Bool

    private init(poller: CInt, bell: CInt, isGuest: Bool, turnEnded: @escaping () -> Void) {
        self.poller = poller
        self.bell = bell
        self.isGuest = isGuest
        self.turnEnded = turnEnded
    }

    deinit {
        self.events.deallocate()
        if self.isGuest { self.closeOwn() }
    }

    private func closeOwn() {
        Glibc.close(self.bell)
        Glibc.close(self.poller)
    }

    /// Creates a loop whose thread runs until `shutdownGracefully`.
    ///
    /// `iterationEnded` is called on that thread after each iteration's socket events. Throws `SystemFailure` if no
    /// file descriptor is available.
    package static func start(turnEnded: @escaping () -> Void = {}) throws -> SocketLoop {
        let loop = try self.make(isGuest: false, turnEnded: turnEnded)
        loop.threads.start()
        loop.threads.submit { _ in loop.run() }
        return loop
    }

    /// Creates a loop without a thread, for connections owned by code on a SwiftNIO event loop.
    ///
    /// It must be created, used and polled (``pollOnce()``) on that loop's thread. Throws `SystemFailure` if no file
    /// descriptor is available.
    package static func guest() throws -> SocketLoop {
        let loop = try self.make(isGuest: true) {}
        loop.thread.store(pthread_self(), ordering: .relaxed)
        return loop
    }

    private static func make(isGuest: Bool, turnEnded: @escaping () -> Void) throws -> SocketLoop {
        let poller = clinux_epoll_create(O_CLOEXEC)
        guard poller >= 0 else { throw SystemFailure(call: "epoll_create1", errno: errno) }
        let bell = clinux_eventfd(0, O_CLOEXEC | O_NONBLOCK)
        guard bell >= 0 else {
            let failure = SystemFailure(call: "eventfd", errno: errno)
            Glibc.close(poller)
            throw failure
        }
        var event = clinux_event(events: CLINUX_READABLE, data: Self.bellName)
        _ = clinux_epoll_control(poller, CLINUX_WATCH, bell, &event)
        return SocketLoop(poller: poller, bell: bell, isGuest: isGuest, turnEnded: turnEnded)
    }

    // MARK: Sockets, on the thread

    /// Registers a socket for level-triggered read events; returns false if the kernel is out of memory.
    ///
    /// `isShared` sets EPOLLEXCLUSIVE, for sockets that other loops or processes also wait on.
    package func watch(_ socket: CInt, for source: SocketSource, isShared: Bool = false) -> Bool {
        assert(self.isOnThread)
        let events = isShared ? CLINUX_READABLE | CLINUX_EXCLUSIVE : CLINUX_READABLE
        var event = clinux_event(events: events, data: self.table.add(source, for: socket))
        return clinux_epoll_control(self.poller, CLINUX_WATCH, socket, &event) == 0
    }

    /// Registers a socket for edge-triggered events; returns false if the kernel is out of memory.
    ///
    /// The source must handle each event fully or remember it. `writable` adds EPOLLOUT. `isRegistered` modifies an
    /// existing registration.
    func watchChanges(of socket: CInt, for source: SocketSource, withRoom: Bool, isKnown: Bool = false) -> Bool {
        assert(self.isOnThread)
        var events = CLINUX_CHANGES | CLINUX_READABLE | CLINUX_FINISHED | CLINUX_URGENT
        if withRoom { events |= CLINUX_WRITABLE }
        var event = clinux_event(events: events, data: self.table.add(source, for: socket))
        let operation = isKnown ? CLINUX_WATCH_OTHERWISE : CLINUX_WATCH
        return clinux_epoll_control(self.poller, operation, socket, &event) == 0
    }

    /// Closes a socket; no further event of it is reported.
    package func close(_ socket: CInt) {
        assert(self.isOnThread)
        self.table.remove(socket)
        Glibc.close(socket)
    }

    package func unwatch(_ socket: CInt) {
        assert(self.isOnThread)
        self.table.remove(socket)
        var event = clinux_event(events: 0, data: 0)
        _ = clinux_epoll_control(self.poller, CLINUX_UNWATCH, socket, &event)
    }

    /// Retains a closed source until the iteration ends, since pending events may refer to it, and then notifies it.
    package func keepForThisTurn(_ source: SocketSource) {
        assert(self.isOnThread)
        self.ended.append(source)
    }

    /// Resumes a source in the next iteration, after all sources with events.
    func continueNextTurn(_ source: SocketSource) {
        assert(self.isOnThread)
        guard !source.isUnfinished else { return }
        source.isUnfinished = true
        self.unfinished.append(source)
    }

    /// Resumes a source after this iteration's events, which saves a poll, or else in the next iteration.
    package func continueSoon(_ source: SocketSource) {
        assert(self.isOnThread)
        guard self.isServingEvents else { return self.continueNextTurn(source) }
        guard !source.isUnfinished else { return }
        source.isUnfinished = true
        self.recalled.append(source)
    }

    /// Notifies closed sources that the iteration has ended, including any that close as a result.
    ///
    /// Must not be called by a source.
    package func endTurn() {
        while !self.ended.isEmpty {
            let sources = self.ended.take()
            for source in sources { source.turnEnded() }
            self.ended.giveBack(sources)
        }
    }

    // MARK: Tasks

    /// Whether the caller is on the thread, or the thread has ended.
    var isOnThread: Bool {
        let thread = self.thread.load(ordering: .relaxed)
        return thread == pthread_self() || thread == Self.nobody
    }

    /// Runs a task on the loop's thread, soon.
    func perform(_ task: @escaping @Sendable () -> Void) {
        if self.thread.load(ordering: .relaxed) == pthread_self() {
            self.ownTasks.append(task)
            return
        }
        let isTaken = self.mailbox.withLockedValue { mailbox in
            guard !mailbox.isClosed else { return false }
            mailbox.tasks.append(task)
            if mailbox.tasks.count == 1 {
                self.hasMail.store(true, ordering: .releasing)
                var one: UInt64 = 1
                _ = write(self.bell, &one, MemoryLayout<UInt64>.size)
            }
            return true
        }
        // After shutdown, run the task inline so that no caller waits forever. No loop code runs concurrently.
        if !isTaken { task() }
    }

    func nextAlarmNumber() -> UInt64 { self.alarmNumber.wrappingAdd(1, ordering: .relaxed).newValue }

    /// Schedules a task; to be called on the loop's thread.
    func perform(_ number: UInt64, at deadline: NIODeadline, _ task: @escaping () -> Void) {
        assert(self.isOnThread)
        self.alarms.add(number, at: deadline, task)
    }

    /// Schedules a task at a monotonic time in nanoseconds, without a future.
    ///
    /// Returns the timer's ID.
    package func setAlarm(at time: UInt64, _ task: @escaping () -> Void) -> UInt64 {
        let number = self.nextAlarmNumber()
        self.perform(number, at: .uptimeNanoseconds(time), task)
        return number
    }

    /// Cancels a scheduled task; to be called on the loop's thread.
    package func removeAlarm(_ number: UInt64) {
        assert(self.isOnThread)
        self.alarms.remove(number)
    }

    /// Ends the thread after it has run all tasks added so far.
    package func finish() { self.perform { self.isEnding = true } }

    // MARK: The thread

    private func run() {
        self.thread.store(pthread_self(), ordering: .relaxed)
        while !self.isEnding { self.serveTurn(waits: true) }
        for source in self.table.sources { source.loopEnded() }
        self.performTasks(isLast: true)
        self.table = SocketSourceTable()
        self.unfinished = DoubleBufferedList()
        self.thread.store(Self.nobody, ordering: .relaxed)
        self.closeOwn()
    }

    /// Runs one non-blocking iteration of an embedded loop and returns whether there were events.
    ///
    /// Must not be called by a source.
    package func serve() -> Bool {
        self.serveTurn(waits: false)
        return self.eventCount > 0
    }

    /// Runs one iteration.
    ///
    /// If `waits`, the thread sleeps until there is work.
    private func serveTurn(waits: Bool) {
        self.serveSockets(waits: waits)
        self.performTasks()
        self.soundAlarms()
        self.endTurn()
    }

    private func serveSockets(waits: Bool) {
        let unfinished = self.unfinished.take()
        defer { self.unfinished.giveBack(unfinished) }
        for source in unfinished { source.isUnfinished = false }
        let start = NIODeadline.now()
        let isIdle = waits && unfinished.isEmpty && self.ownTasks.isEmpty
        let patience = isIdle ? self.millisecondsToAlarm(from: start) : 0
        let count = Int(clinux_epoll_wait(self.poller, self.events, CInt(Self.eventsMax), patience))
        self.noteServed(count, since: start)
        self.eventCount = max(0, count)
        guard count > 0 || !unfinished.isEmpty else { return }
        let now = NIODeadline.now().uptimeNanoseconds
        self.isServingEvents = true
        self.outbox.open()
        for index in 0..<max(0, count) {
            let event = self.events[index]
            if event.data != Self.bellName {
                self.table.source(named: event.data)?.becameReady(SocketEvents(rawValue: event.events), now: now)
                self.outbox.sendIfDue()
            } else {
                var rings: UInt64 = 0
                _ = read(self.bell, &rings, MemoryLayout<UInt64>.size)
            }
        }
        self.resume(unfinished, now: now)
        self.isServingEvents = false
        self.serveRecalled(now: now)
        self.outbox.close()
        self.turnEnded()
    }

    /// Resumes sources, except those that have rescheduled themselves in the meantime.
    private func resume(_ sources: [SocketSource], now: UInt64) {
        for source in sources where !source.isUnfinished {
            source.becameReady([], now: now)
            self.outbox.sendIfDue()
        }
    }

    /// Resumes the sources deferred during event handling.
    ///
    /// Further deferrals wait for the next iteration.
    private func serveRecalled(now: UInt64) {
        guard !self.recalled.isEmpty else { return }
        let recalled = self.recalled.take()
        for source in recalled { source.isUnfinished = false }
        self.resume(recalled, now: now)
        self.recalled.giveBack(recalled)
    }

    /// Advances ``drainedUntil`` after a poll that returned `count` events.
    ///
    /// `count` is negative after a signal such as SIGCONT. Input that arrived during the stop is then still unread.
    private func noteServed(_ count: Int, since start: NIODeadline) {
        guard count >= 0 else { return }
        guard count == Self.eventsMax || self.fullTurns.count > 0 else { return self.servedTime = start }
        if self.fullTurns.count == 0 { self.fullTurns.since = start }
        self.fullTurns.count += 1
        // Epoll rotates through ready sockets, so timers fire late but are not starved under saturation.
        guard count < Self.eventsMax || self.fullTurns.count * Self.eventsMax > self.table.size else { return }
        self.servedTime = count < Self.eventsMax ? start : self.fullTurns.since
        self.fullTurns.count = 0
    }

    /// The maximum rounds of tasks per iteration, so that tasks that keep adding tasks cannot starve sockets.
    private static let taskRounds = 8

    /// Runs the waiting tasks; when the loop ends, all of them and those that they add.
    private func performTasks(isLast: Bool = false) {
        for task in self.takeMail(isLast: isLast) { task() }
        var rounds = 0
        while !self.ownTasks.isEmpty || isLast && !self.ended.isEmpty, isLast || rounds < Self.taskRounds {
            let tasks = self.ownTasks.take()
            for task in tasks { task() }
            self.ownTasks.giveBack(tasks)
            if isLast { self.endTurn() }
            rounds += 1
        }
    }

    private func takeMail(isLast: Bool) -> [@Sendable () -> Void] {
        // The flag avoids the lock when no other thread has added a task.
        guard self.hasMail.exchange(false, ordering: .acquiring) || isLast else { return [] }
        return self.mailbox.withLockedValue { mailbox in
            mailbox.isClosed = isLast
            defer { mailbox.tasks = [] }
            return mailbox.tasks
        }
    }

    /// Runs due timers only after earlier input has been read, so that a process stall causes no false timeouts.
    private func soundAlarms() {
        while let task = self.alarms.takeDue(now: self.servedTime) { task() }
    }

    /// The time until the next scheduled task, rounded up; -1 when there is none.
    private func millisecondsToAlarm(from now: NIODeadline) -> CInt {
        guard let next = self.alarms.next else { return -1 }
        let left = (next - now).nanoseconds
        return left <= 0 ? 0 : CInt(clamping: (left + 999_999) / 1_000_000)
    }
}

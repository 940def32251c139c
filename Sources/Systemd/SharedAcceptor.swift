// Both modules include the header for `timeval`, and the compiler attributes it to whichever it reads first, so import
// both.
import CLinux
import CSystemd
import Glibc
import Synchronization

/// Accepts connections from a listening socket that several processes may share, on a thread of its own.
///
/// Normally all processes that wait for such a socket are woken for each connection, mostly in the same order. With
/// `EPOLLEXCLUSIVE` the kernel only wakes the first one in its wait queue (epoll_ctl(2)), and an acceptor that has taken a
/// connection goes to the end of the queue. So each process gets every n-th connection, none is woken in vain, and one that hangs
/// is skipped, because it is not in the queue.
///
/// One socket for all is better than one for each process (`SO_REUSEPORT`): closing such a socket loses the connections that wait
/// in its queue.
///
/// This is not done on an event loop, because that accepts as soon as it is woken, and treats an empty queue as an error of its
/// own.
package final class SharedAcceptor: Sendable {
    /// The acceptor's callbacks; all are called on its thread, and must not block.
    package struct Hooks: Sendable {
        /// Whether this process should accept new connections.
        ///
        /// If not, it accepts only those that other processes leave in the accept queue for a while.
        package var shouldAccept: @Sendable () -> Bool = { true }
        /// Whether one more connection can be served; if not, this is called again a millisecond later.
        package var hasCapacity: @Sendable () -> Bool = { true }
        /// A connection was accepted; its descriptor, which is in blocking mode, now belongs to the hook.
        package var accepted: @Sendable (CInt) -> Void
        /// Accepting failed with this `errno`, because descriptors or memory have run out; it is tried again.
        package var onResourceExhaustion: @Sendable (CInt) -> Void = { _ in }
        /// The socket cannot be used any more, with this `errno`; no further connections are accepted.
        package var onSocketFailure: @Sendable (CInt) -> Void = { _ in }

        /// Creates hooks of which only `accepted` does something.
        package init(accepted: @escaping @Sendable (CInt) -> Void) {
            self.accepted = accepted
        }
    }

    /// Milliseconds until ``Hooks/hasCapacity`` is called again after it returned false.
    private static let capacityRetryDelay: CInt = 1
    /// The interval in milliseconds for polling the accept queue, in case a woken process exited before accepting its
    /// connection.
    private static let pollInterval: CInt = 100
    /// Milliseconds between two attempts while descriptors or memory have run out.
    private static let exhaustionRetryDelay: CInt = 100
    /// Microseconds that an accept may block.
    private static let acceptTimeout = 10_000

    private let socket: CInt
    /// The longest time in milliseconds that the thread waits for a connection; -1 for no limit.
    private let epollTimeout: CInt
    /// The epoll instance that watches the socket and the pipe.
    private let epollFD: CInt
    /// The ends of a pipe that stops the thread: it watches the first, and ``stop()`` closes the second.
    private let stopPipe: (watched: CInt, held: CInt)
    private let hooks: Hooks
    private let isStopped = Atomic(false)
    private let thread: Mutex<pthread_t?>

    /// Takes over a listening socket and sets it to non-blocking mode, which applies to every process that shares it.
    ///
    /// - Parameters:
    ///   - socket: Its descriptor, closed by ``stop()``; stays the caller's when this throws.
    ///   - isShared: Whether other processes accept from it too, and may leave connections in its queue.
    ///   - hooks: The callbacks.
    /// - Returns: The running acceptor.
    /// - Throws: ``SystemFailure`` when a descriptor or a thread cannot be created.
    package static func start(
        _ socket: CInt,
        isShared: Bool = true,
        hooks: Hooks
    ) throws(SystemFailure) -> SharedAcceptor {
        let flags = fcntl(socket, F_GETFL)
        guard flags >= 0, fcntl(socket, F_SETFL, flags | O_NONBLOCK) == 0 else {
            throw SystemFailure(call: "fcntl", errno: errno)
        }
        // Another process may clear the non-blocking flag, which all share: systemd does so for each service without
        // NonBlocking=yes. Then this timeout limits how long an accept blocks when there is no connection. If the descriptor is
        // no socket, the first accept reports it.
        var acceptTimeout = timeval(tv_sec: 0, tv_usec: Self.acceptTimeout)
        _ = setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &acceptTimeout, socklen_t(MemoryLayout<timeval>.size))
        let epollFD = clinux_epoll_create(O_CLOEXEC)
        guard epollFD >= 0 else { throw SystemFailure(call: "epoll_create1", errno: errno) }
        var ends: [CInt] = [-1, -1]
        guard pipe(&ends) == 0 else {
            defer { close(epollFD) }
            throw SystemFailure(call: "pipe", errno: errno)
        }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        let acceptor = SharedAcceptor(
            socket: socket,
            epollTimeout: isShared ? Self.pollInterval : -1,
            epollFD: epollFD,
            stopPipe: (ends[0], ends[1]),
            hooks: hooks
        )
        var event = clinux_event(events: CLINUX_READABLE, data: UInt64(ends[0]))
        _ = clinux_epoll_control(epollFD, CLINUX_WATCH, ends[0], &event)
        let status = acceptor.startThread()
        guard status == 0 else {
            for descriptor in ends + [epollFD] { close(descriptor) }
            throw SystemFailure(call: "pthread_create", errno: status)
        }
        return acceptor
    }

    private init(
        socket: CInt,
        epollTimeout: CInt,
        epollFD: CInt,
        stopPipe: (watched: CInt, held: CInt),
        hooks: Hooks
    ) {
        self.socket = socket
        self.epollTimeout = epollTimeout
        self.epollFD = epollFD
        self.stopPipe = stopPipe
        self.hooks = hooks
        self.thread = Mutex(nil)
    }

    /// Stops accepting, and closes this process's descriptor of the socket; other processes can still use the socket.
    ///
    /// Returns when the thread has ended and all accepted connections were passed to the hook. Must be called at least once;
    /// further calls do nothing. Must not be called by a hook.
    package func stop() {
        let thread = self.thread.withLock { thread in
            defer { thread = nil }
            return thread
        }
        guard let thread else { return }
        self.isStopped.store(true, ordering: .releasing)
        close(self.stopPipe.held)
        pthread_join(thread, nil)
        // Close the epoll instance before the descriptors that are registered with it.
        for descriptor in [self.epollFD, self.stopPipe.watched, self.socket] { close(descriptor) }
    }

    private func startThread() -> CInt {
        self.thread.withLock { thread in
            var created = pthread_t()
            let acceptor = Unmanaged.passRetained(self)
            let status = pthread_create(
                &created,
                nil,
                { argument in
                    guard let argument else { return nil }
                    Unmanaged<SharedAcceptor>.fromOpaque(argument).takeRetainedValue().run()
                    return nil
                },
                acceptor.toOpaque()
            )
            if status == 0 { thread = created } else { acceptor.release() }
            return status
        }
    }

    // MARK: On the thread

    private enum PollResult {
        /// There is probably a connection in the queue.
        case connection
        /// No connection came for a while.
        case nothing
        /// The socket cannot be used any more.
        case broken(CInt)
    }

    private func run() {
        while !self.isStopped.load(ordering: .acquiring) {
            guard self.hooks.hasCapacity() else {
                self.pause(milliseconds: Self.capacityRetryDelay)
                continue
            }
            let found = self.hooks.shouldAccept() ? self.waitExclusively() : self.pollForUnclaimed()
            var failure: CInt?
            switch found {
            case .connection: failure = self.accept()
            case .nothing: break
            case .broken(let code): failure = code
            }
            switch failure {
            case nil: break
            case EMFILE, ENFILE, ENOBUFS, ENOMEM:
                self.hooks.onResourceExhaustion(failure ?? 0)
                self.pause(milliseconds: Self.exhaustionRetryDelay)
            case .some(let code):
                // Do not report the failure after `stop()`, which may have caused it.
                if !self.isStopped.load(ordering: .acquiring) { self.hooks.onSocketFailure(code) }
                return
            }
        }
    }

    /// Joins the kernel's wait queue until this process is woken for a connection, and leaves the queue.
    private func waitExclusively() -> PollResult {
        // Re-registering with epoll moves this process to the end of the wait queue, and reports any pending
        // connections immediately.
        var event = clinux_event(events: CLINUX_READABLE | CLINUX_EXCLUSIVE, data: UInt64(self.socket))
        guard clinux_epoll_control(self.epollFD, CLINUX_WATCH, self.socket, &event) == 0 else { return .broken(errno) }
        defer { _ = clinux_epoll_control(self.epollFD, CLINUX_UNWATCH, self.socket, &event) }
        var events = [clinux_event(), clinux_event()]
        let count = clinux_epoll_wait(self.epollFD, &events, 2, self.epollTimeout)
        for index in 0..<max(0, Int(count)) where events[index].data == UInt64(self.socket) {
            guard events[index].events == CLINUX_READABLE else { return .broken(EBADF) }
            // Recheck both hooks, since their results may have changed during the wait. If this process declines,
            // another finds the connection on its next poll.
            return self.hooks.shouldAccept() && self.hooks.hasCapacity() ? .connection : .nothing
        }
        return .nothing
    }

    /// Polls the accept queue twice.
    ///
    /// A connection that is there both times has not been claimed by another process.
    private func pollForUnclaimed() -> PollResult {
        let first = self.pollAcceptQueue()
        if case .broken = first { return first }
        self.pause(milliseconds: Self.pollInterval)
        guard case .connection = first, !self.isStopped.load(ordering: .acquiring) else { return .nothing }
        return self.pollAcceptQueue()
    }

    private func pollAcceptQueue() -> PollResult {
        var waiting = pollfd(fd: self.socket, events: Int16(POLLIN), revents: 0)
        guard poll(&waiting, 1, 0) > 0 else { return .nothing }
        return waiting.revents == Int16(POLLIN) ? .connection : .broken(EBADF)
    }

    /// Accepts a connection if there is one.
    ///
    /// - Returns: The `errno` of a failure, unless only a single connection is affected.
    private func accept() -> CInt? {
        let connection = Glibc.accept(self.socket, nil, nil)
        guard connection < 0 else {
            _ = fcntl(connection, F_SETFD, FD_CLOEXEC)
            self.hooks.accepted(connection)
            return nil
        }
        return switch errno {
        case EMFILE, ENFILE, ENOBUFS, ENOMEM, EBADF, EINVAL, ENOTSOCK, EOPNOTSUPP, EFAULT: errno
        // Another process was faster, the client has already disconnected, or there was an error of its network (accept(2)).
        default: nil
        }
    }

    private func pause(milliseconds: CInt) {
        var event = pollfd(fd: self.stopPipe.watched, events: Int16(POLLIN), revents: 0)
        _ = poll(&event, 1, milliseconds)
    }
}

/// A system call that failed.
package struct SystemFailure: Error, CustomStringConvertible, Equatable {
    package var call: String
    package var errno: CInt

    /// The failure of a call with the value that errno had after it.
    package init(call: String, errno: CInt) {
        self.call = call
        self.errno = errno
    }

    /// For the log: the call and the system's error message.
    package var description: String { "\(self.call): \(String(cString: strerror(self.errno)))" }
}

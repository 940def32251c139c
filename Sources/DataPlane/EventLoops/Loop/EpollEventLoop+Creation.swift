import CLinux
import Glibc
import NIOPosix
import Synchronization
import Systemd

extension EpollEventLoop {
    /// Creates a loop whose thread runs until `shutdownGracefully`.
    ///
    /// `onIterationEnd` is called on that thread after each iteration's socket events. Throws `SystemCallFailure` if no
    /// file descriptor is available.
    package static func start(onIterationEnd: @escaping () -> Void = {}) throws -> EpollEventLoop {
        let loop = try self.make(isEmbedded: false, onIterationEnd: onIterationEnd)
        loop.threadPool.start()
        loop.threadPool.submit { _ in loop.run() }
        return loop
    }

    /// Creates a loop without a thread, for connections owned by code on a SwiftNIO event loop.
    ///
    /// It must be created, used and polled (``pollOnce()``) on that loop's thread. Throws `SystemCallFailure` if no file
    /// descriptor is available.
    package static func embedded() throws -> EpollEventLoop {
        let loop = try self.make(isEmbedded: true) {}
        loop.threadID.store(pthread_self(), ordering: .relaxed)
        return loop
    }

    private static func make(isEmbedded: Bool, onIterationEnd: @escaping () -> Void) throws -> EpollEventLoop {
        let epollFD = clinux_epoll_create(O_CLOEXEC)
        guard epollFD >= 0 else { throw SystemCallFailure(call: "epoll_create1", errno: errno) }
        let wakeupFD = clinux_eventfd(0, O_CLOEXEC | O_NONBLOCK)
        guard wakeupFD >= 0 else {
            let failure = SystemCallFailure(call: "eventfd", errno: errno)
            Glibc.close(epollFD)
            throw failure
        }
        var event = clinux_event(events: CLINUX_READABLE, data: Self.wakeupEpollToken)
        _ = clinux_epoll_control(epollFD, CLINUX_WATCH, wakeupFD, &event)
        return EpollEventLoop(
            epollFD: epollFD,
            wakeupFD: wakeupFD,
            isEmbedded: isEmbedded,
            iterationEnded: onIterationEnd
        )
    }
}

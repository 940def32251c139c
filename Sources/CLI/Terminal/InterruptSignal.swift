import Glibc
import Synchronization

/// Whether a termination signal has arrived.
///
/// Setting an atomic flag is one of the few things a signal handler may do.
private let interrupted = Atomic(false)

/// Records termination signals, such as Ctrl-C, for CLI commands to poll.
package enum InterruptSignal {
    /// Whether a termination signal has arrived.
    package static var isRequested: Bool { interrupted.load(ordering: .relaxed) }

    /// Traps SIGINT, SIGTERM and SIGHUP, and ignores SIGPIPE so that write(2) returns an error instead.
    package static func install() {
        // Initialize the global flag now, because lazy initialization is not safe in a signal handler.
        interrupted.store(false, ordering: .relaxed)
        for number in [SIGINT, SIGTERM, SIGHUP] {
            let previous = signal(number) { _ in interrupted.store(true, ordering: .relaxed) }
            // Under nohup, SIGHUP must stay ignored.
            let wasIgnored = unsafeBitCast(previous, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self)
            if number == SIGHUP, wasIgnored { signal(number, SIG_IGN) }
        }
        signal(SIGPIPE, SIG_IGN)
    }
}

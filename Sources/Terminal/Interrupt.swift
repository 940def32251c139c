import Glibc
import Synchronization

/// Whether a termination signal has arrived.
///
/// Setting an atomic flag is one of the few things a signal handler may do.
private let interrupted = Atomic(false)

/// Records termination signals, such as Ctrl-C, for CLI commands to poll.
package enum Interrupt {
    /// Whether a termination signal has arrived.
    package static var isRequested: Bool { interrupted.load(ordering: .relaxed) }

    /// Traps SIGINT, SIGTERM and SIGHUP, and ignores SIGPIPE so that write(2) returns an error instead.
    package static func install() {
        // The variable is initialized here, since a signal handler may not do that.
        interrupted.store(false, ordering: .relaxed)
        for number in [SIGINT, SIGTERM, SIGHUP] {
            signal(number) { _ in interrupted.store(true, ordering: .relaxed) }
        }
        signal(SIGPIPE, SIG_IGN)
    }
}

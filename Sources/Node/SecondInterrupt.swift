import Dispatch
import Glibc

/// Ends the process at once when somebody presses Ctrl-C again: the first one began an orderly end, which may take as long as
/// `drain` says.
enum SecondInterrupt {
    /// The exit status of a program that SIGINT ended, as shells tell it.
    private static let status: CInt = 128 + SIGINT

    /// Counts from now on, and not from whenever a thread is free: the first one must not be missed.
    static func watch() async {
        let source = DispatchSource.makeSignalSource(signal: SIGINT)
        var count: UInt = 0
        // The handler retains its source for the life of the process. On a busy host, one event can stand for several signals.
        source.setEventHandler {
            count += source.data
            if count >= 2 { _exit(Self.status) }
        }
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            source.setRegistrationHandler { continuation.resume() }
            source.resume()
        }
    }
}

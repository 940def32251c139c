import Dispatch
import Glibc

/// Exits immediately on a second Ctrl-C, because the graceful shutdown started by the first may take the whole drain
/// time.
enum ForceQuitHandler {
    /// The shell's exit status for a process killed by SIGINT.
    private static let exitStatus: CInt = 128 + SIGINT

    /// Installs the SIGINT handler, and waits until it is registered so that the first Ctrl-C is not missed.
    static func install() async {
        let source = DispatchSource.makeSignalSource(signal: SIGINT)
        var count: UInt = 0
        // The handler captures the dispatch source, which keeps it alive for the life of the process. Dispatch may
        // coalesce several signals into one event, so add their count.
        source.setEventHandler {
            count += source.data
            if count >= 2 { _exit(Self.exitStatus) }
        }
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            source.setRegistrationHandler { continuation.resume() }
            source.resume()
        }
    }
}

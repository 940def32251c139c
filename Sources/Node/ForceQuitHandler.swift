import Dispatch
import Glibc

/// Exits immediately on a second Ctrl-C, because the graceful shutdown started by the first may take the whole drain
/// time.
enum ForceQuitHandler {
    /// The shell's exit status for a process killed by SIGINT.
    private static let exitStatus: CInt = 128 + SIGINT

    /// Starts counting signals before returning, so that the first one is not missed.
    static func install() async {
        let source = DispatchSource.makeSignalSource(signal: SIGINT)
        var count: UInt = 0
        // The handler retains its source for the life of the process. On a busy host, one event can stand for several signals.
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

import Glibc
import Synchronization

/// Records SIGHUP and SIGUSR1, which would otherwise kill a starting node, until their services handle them.
package enum StartupSignalRecorder {
    /// One bit for each signal number that was received.
    private static let receivedSignalMask = Atomic<UInt64>(0)

    /// Installs the SIGHUP and SIGUSR1 handlers.
    package static func catchSignals() {
        // Lazy initialization is not safe in a signal handler, so it happens here.
        _ = self.receivedSignalMask.load(ordering: .relaxed)
        for signalNumber in [SIGHUP, SIGUSR1] {
            signal(signalNumber) {
                StartupSignalRecorder.receivedSignalMask.bitwiseOr(1 << UInt64($0), ordering: .relaxed)
            }
        }
    }

    static func wasReceived(_ signalNumber: CInt) -> Bool {
        self.receivedSignalMask.load(ordering: .relaxed) & 1 << UInt64(signalNumber) != 0
    }
}

import ServiceLifecycle
import Systemd

/// Restarts systemd's watchdog, which systemd turns off when it stops a unit.
///
/// A node that is already hung would otherwise stay until `TimeoutStopSec=`. This service must shut down first, since any
/// other may wait for the hung event loop.
struct WatchdogRestartService: Service {
    let readiness: NodeReadiness

    func run() async throws {
        try? await gracefulShutdown()
        // A node that is still starting may not be sending heartbeats yet.
        if self.readiness.isStartupNotified { SystemdNotifier.pingWatchdog() }
    }
}

import Glibc
import Proxy
import ServiceLifecycle
import UnixSignals

/// Reloads the configuration on each SIGHUP, serially.
struct ReloadSignalService: Service {
    let reloader: ConfigurationReloader

    func run() async throws {
        let signals = await UnixSignalsSequence(trapping: .sighup)
        // Reload now if a SIGHUP arrived during startup, since the configuration file may have changed after it was read.
        if StartupSignalRecorder.wasReceived(SIGHUP) { _ = await self.reloader.reload() }
        for await _ in signals.cancelOnGracefulShutdown() {
            _ = await self.reloader.reload()
        }
    }
}

/// Reopens the access log on SIGUSR1.
///
/// It does not reload the configuration, which may be half-edited when logs rotate.
struct LogRotationService: Service {
    let proxy: ProxyServer

    func run() async throws {
        let signals = await UnixSignalsSequence(trapping: .sigusr1)
        if StartupSignalRecorder.wasReceived(SIGUSR1) { self.proxy.accessLogs.reopen() }
        for await _ in signals.cancelOnGracefulShutdown() {
            self.proxy.accessLogs.reopen()
        }
    }
}

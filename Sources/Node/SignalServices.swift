import Proxy
import ServiceLifecycle
import UnixSignals

/// Reloads the configuration on each SIGHUP, serially.
struct ReloadSignalService: Service {
    let reloader: ConfigurationReloader

    func run() async throws {
        for await _ in await UnixSignalsSequence(trapping: .sighup).cancelOnGracefulShutdown() {
            _ = await self.reloader.run()
        }
    }
}

/// Reopens the access log on SIGUSR1.
///
/// It does not reload the configuration, which may be half-edited when logs rotate.
struct LogRotationService: Service {
    let proxy: ProxyServer

    func run() async throws {
        for await _ in await UnixSignalsSequence(trapping: .sigusr1).cancelOnGracefulShutdown() {
            self.proxy.reopenAccessLog()
        }
    }
}

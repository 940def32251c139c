import ApusConfiguration
import NIOCore
import Proxy
import ServiceLifecycle

/// Gracefully closes client connections while the node drains, and when they reach their maximum age.
///
/// The service stops after the data plane, so it keeps running during the `drain.notice` period at shutdown.
struct ClientConnectionDrainService: Service {
    private static let checkInterval = Duration.milliseconds(250)
    /// The time between scans for client connections past their maximum age, as a multiple of `checkInterval`.
    ///
    /// Scans can be infrequent, because each request also checks its connection's age.
    private static let intervalsPerConnectionAgeScan = 4
    /// The bounds on the period, normally `drain.notice`, over which a draining node gradually closes client
    /// connections.
    private static let drainDurationBounds = (min: Duration.seconds(1), max: Duration.seconds(10))

    let components: NodeComponents

    func run() async throws {
        await cancelWhenGracefulShutdown {
            var drainStart: NIODeadline?
            var intervals = 0
            while (try? await Task.sleep(for: Self.checkInterval)) != nil {
                intervals += 1
                drainStart = self.components.readiness.isDraining ? drainStart ?? .now() : nil
                if let drainStart {
                    let notice = self.components.reloader.drainSettings.noticePeriod
                    let window = min(max(notice, Self.drainDurationBounds.min), Self.drainDurationBounds.max)
                    await self.components.proxy.closeConnectionsGracefully(
                        drainStartedAt: drainStart,
                        spreadOver: window
                    )
                } else if intervals.isMultiple(of: Self.intervalsPerConnectionAgeScan) {
                    await self.components.proxy.closeExpiredConnections()
                }
            }
        }
    }
}

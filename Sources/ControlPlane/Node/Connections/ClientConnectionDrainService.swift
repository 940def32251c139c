import ApusConfiguration
import Base
import NIOCore
import Proxy
import ServiceLifecycle

/// Gracefully closes client connections while the node drains, and when they reach their maximum age.
///
/// The service stops after the data plane, so it keeps running during the `drain.notice` period at shutdown.
struct ClientConnectionDrainService: Service {
    private static let checkInterval = Duration.milliseconds(200)
    /// The time between scans for client connections past their maximum age.
    ///
    /// Scans can be infrequent, because each request also checks its connection's age.
    private static let ageScanInterval: Duration = .seconds(1)
    /// The bounds on the period, normally `drain.notice`, over which a draining node gradually closes client
    /// connections.
    private static let drainDurationBounds = (min: Duration.seconds(1), max: Duration.seconds(10))

    let components: NodeComponents

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask {
                    while await Ticker.wait(every: Self.checkInterval, until: { self.isDraining }) {
                        await self.drain()
                    }
                }
                while await Ticker.wait(every: Self.ageScanInterval, until: { !self.isDraining }) {
                    await self.components.proxy.closeExpiredConnections()
                }
            }
        }
    }

    private var isDraining: Bool { self.components.readiness.isDraining }

    /// Closes connections for as long as the node drains.
    private func drain() async {
        let start: NIODeadline = .now()
        repeat {
            guard self.isDraining else { return }
            let notice: Duration = self.components.reloader.drainSettings.noticePeriod
            let window: Duration = min(max(notice, Self.drainDurationBounds.min), Self.drainDurationBounds.max)
            await self.components.proxy.closeConnectionsGracefully(drainStartedAt: start, spreadOver: window)
        } while await Ticker.wait(every: Self.checkInterval)
    }
}

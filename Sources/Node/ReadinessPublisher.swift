import Cluster
import Control
import Gossip
import ServiceLifecycle

/// Publishes changes in the node's readiness and drain state to the cluster.
struct ReadinessPublisher: Service {
    /// The polling interval.
    private static let interval = Duration.milliseconds(100)

    let cluster: ClusterService
    let readiness: Readiness
    let info: MemberMetadata

    func run() async throws {
        // This service stops after the data plane, so the cluster learns that the node is draining.
        await cancelWhenGracefulShutdown { await self.watch() }
    }

    private func watch() async {
        var published = self.info
        while (try? await Task.sleep(for: Self.interval)) != nil {
            var info = self.info
            info.isReady = self.readiness.report.ready
            info.isDraining = self.readiness.isDraining
            guard info != published else { continue }
            published = info
            self.cluster.setMetadata(info)
        }
    }
}

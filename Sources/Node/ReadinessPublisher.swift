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
    let metadata: MemberMetadata

    func run() async throws {
        // This service stops after the data plane, so the cluster learns that the node is draining.
        await cancelWhenGracefulShutdown { await self.publishChanges() }
    }

    private func publishChanges() async {
        var published = self.metadata
        while (try? await Task.sleep(for: Self.interval)) != nil {
            var metadata = self.metadata
            metadata.isReady = self.readiness.report.ready
            metadata.isDraining = self.readiness.isDraining
            guard metadata != published else { continue }
            published = metadata
            self.cluster.setMetadata(metadata)
        }
    }
}

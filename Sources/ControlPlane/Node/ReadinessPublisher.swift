import Cluster
import Control
import Gossip
import ServiceLifecycle

/// Publishes changes in the node's readiness and drain state to the cluster.
struct ReadinessPublisher: Service {
    /// How often the node's readiness and drain state are checked for changes.
    private static let pollInterval = Duration.milliseconds(100)

    let cluster: ClusterService
    let readiness: NodeReadiness
    let metadata: MemberMetadata

    func run() async throws {
        // Keep publishing until this service is shut down. That happens after the proxy has stopped, so the cluster
        // still learns that the node is draining.
        await cancelWhenGracefulShutdown { await self.publishChanges() }
    }

    private func publishChanges() async {
        var published = self.metadata
        while (try? await Task.sleep(for: Self.pollInterval)) != nil {
            var metadata = self.metadata
            metadata.isReady = self.readiness.report.ready
            metadata.isDraining = self.readiness.isDraining
            guard metadata != published else { continue }
            published = metadata
            self.cluster.setMetadata(metadata)
        }
    }
}

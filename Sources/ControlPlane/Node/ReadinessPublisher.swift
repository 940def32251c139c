import Base
import Cluster
import Control
import Gossip
import ServiceLifecycle

/// Publishes changes in the node's readiness, drain state and configuration digest to the cluster.
struct ReadinessPublisher: Service {
    /// How often the node's state is checked for changes.
    private static let pollInterval = Duration.milliseconds(100)

    let cluster: ClusterService
    let readiness: NodeReadiness
    let reloader: ConfigurationReloader
    let metadata: MemberMetadata

    func run() async throws {
        // Keep publishing until this service is shut down. That happens after the proxy has stopped, so the cluster
        // still learns that the node is draining.
        await cancelWhenGracefulShutdown { await self.publishChanges() }
    }

    private func publishChanges() async {
        var published = self.metadata
        while await Ticker.wait(every: Self.pollInterval, until: { [published] in self.current != published }) {
            published = self.current
            self.cluster.setMetadata(published)
        }
    }

    private var current: MemberMetadata {
        var metadata: MemberMetadata = self.metadata
        metadata.isReady = self.readiness.report.ready
        metadata.isDraining = self.readiness.isDraining
        metadata.configurationDigest = self.reloader.summary.digest
        return metadata
    }
}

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
    let facts: MemberMetadata

    func run() async throws {
        // This service stops after the data plane, so the cluster learns that the node is draining.
        await cancelWhenGracefulShutdown { await self.watch() }
    }

    private func watch() async {
        var told = self.facts
        while (try? await Task.sleep(for: Self.interval)) != nil {
            var facts = self.facts
            facts.isReady = self.readiness.report.ready
            facts.isDraining = self.readiness.isDraining
            guard facts != told else { continue }
            told = facts
            self.cluster.setFacts(facts)
        }
    }
}

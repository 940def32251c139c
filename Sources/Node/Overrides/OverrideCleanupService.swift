import Backends
import Cluster
import Discovery
import Gossip
import Logging
import NIOCore
import ServiceLifecycle
import Synchronization

/// Removes the overrides of backends that service discovery no longer lists.
final class OverrideCleanupService: Service {
    private static let interval = Duration.seconds(1)

    private let discovery: Discovery
    private let logger: Logger
    private let state = Mutex(StaleOverrideTracker())
    private let cluster = Mutex<ClusterService?>(nil)

    init(discovery: Discovery, logger: Logger) {
        self.discovery = discovery
        self.logger = logger
    }

    /// Sets the cluster service that stores the overrides.
    func setCluster(_ cluster: ClusterService) { self.cluster.withLock { $0 = cluster } }

    /// Records a load report from another member.
    func observe(_ report: LoadReport, at now: Duration) { self.state.withLock { $0.observe(report.counts, at: now) } }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while (try? await Task.sleep(for: Self.interval)) != nil { await self.removeStaleOverrides() }
        }
    }

    private func removeStaleOverrides() async {
        guard let cluster = self.cluster.withLock({ $0 }) else { return }
        let gone = self.missingBackends(of: await cluster.overrides())
        let now = Duration.nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds))
        for subject in self.state.withLock({ $0.update(gone, at: now) }) {
            guard await cluster.setOverride(subject, value: nil) else { continue }
            self.logger.notice(
                "override removed: the backend is no longer discovered",
                metadata: ["pool": "\(subject.pool)", "backend": "\(subject.backend)"]
            )
        }
    }

    /// Returns the overrides that end with their backend and whose backend this node no longer discovers.
    private func missingBackends(of overrides: [BackendOverride]) -> [BackendOverride.Subject: BackendKey] {
        // Backends added by operators never come from discovery.
        let ending = overrides.filter {
            !$0.isPermanent && ($0.kind == .override || $0.value == BackendOverride.removed)
        }
        var gone: [BackendOverride.Subject: BackendKey] = [:]
        for (pool, overrides) in Dictionary(grouping: ending, by: \.subject.pool) {
            let left = self.discovery.unlistedBackends(Set(overrides.map(\.subject.backend)), of: pool)
            for subject in overrides.map(\.subject) where left.contains(subject.backend) {
                gone[subject] = GossipIdentifiers.backend(subject.backend, of: pool)
            }
        }
        return gone
    }
}

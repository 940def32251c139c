import Backends
import Base
import Cluster
import Discovery
import Gossip
import Logging
import NIOCore
import ServiceLifecycle
import Synchronization

/// Removes the overrides of backends that service discovery no longer lists.
final class OverrideSweeper: Service {
    private static let cleanupInterval = Duration.seconds(1)

    private let discovery: Discovery
    private let logger: Logger
    private let staleOverrideTracker = Mutex(StaleBackendOverrideTracker())
    private let cluster = Mutex<ClusterService?>(nil)
    private let overrides: Mutex<[BackendOverride]> = Mutex([])

    init(discovery: Discovery, logger: Logger) {
        self.discovery = discovery
        self.logger = logger
    }

    /// Sets the cluster service that stores the overrides.
    func setCluster(_ cluster: ClusterService) { self.cluster.withLock { $0 = cluster } }

    /// Records the active overrides whenever they change.
    func update(_ overrides: [BackendOverride]) { self.overrides.withLock { $0 = overrides } }

    /// Records which backends another cluster member still lists in its load report, so that their overrides are kept.
    func recordReportedBackends(in report: LoadReport, at now: Duration) {
        self.staleOverrideTracker.withLock { $0.recordReportedBackends(report.backendCounts, at: now) }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            while await Ticker.wait(every: Self.cleanupInterval, until: { self.hasWork }) {
                await self.removeStaleOverrides()
            }
        }
    }

    private var hasWork: Bool {
        self.overrides.withLock { !$0.isEmpty } || self.staleOverrideTracker.withLock { $0.hasMissingBackends }
    }

    private func removeStaleOverrides() async {
        guard let cluster = self.cluster.withLock({ $0 }) else { return }
        let gone = self.missingBackends(of: self.overrides.withLock { $0 })
        let now = Duration.nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds))
        for subject in self.staleOverrideTracker.withLock({ $0.updateAndFindStale(missingBackends: gone, at: now) }) {
            guard await cluster.setOverride(subject, value: nil) else { continue }
            self.logger.notice(
                "override removed: the backend is no longer discovered",
                metadata: ["pool": "\(subject.pool)", "backend": "\(subject.backend)"]
            )
        }
    }

    /// Returns the non-permanent overrides whose backend this node's service discovery no longer lists.
    private func missingBackends(of overrides: [BackendOverride]) -> [BackendOverride.Subject: BackendKey] {
        // Skip permanent overrides and those that add a backend, because service discovery never lists a backend that an operator added.
        let ending = overrides.filter {
            !$0.isPermanent && ($0.kind == .override || $0.value == BackendOverride.removedFromPoolValue)
        }
        var gone: [BackendOverride.Subject: BackendKey] = [:]
        for (pool, overrides) in Dictionary(grouping: ending, by: \.subject.pool) {
            let left = self.discovery.backendsMissingFromDiscovery(Set(overrides.map(\.subject.backend)), of: pool)
            for subject in overrides.map(\.subject) where left.contains(subject.backend) {
                gone[subject] = GossipKeyHasher.backendKey(subject.backend, inPool: pool)
            }
        }
        return gone
    }
}

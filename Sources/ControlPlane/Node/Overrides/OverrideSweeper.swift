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
///
/// It also keeps the overrides of a removed pool from following their servers to a pool that is added much later.
final class OverrideSweeper: Service {
    private static let cleanupInterval = Duration.seconds(1)

    private let discovery: Discovery
    private let logger: Logger
    private let staleOverrideTracker = Mutex(StaleBackendOverrideTracker())
    private let orphanTracker: Mutex<StaleBackendOverrideTracker> = Mutex(StaleBackendOverrideTracker())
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
        self.orphanTracker.withLock { $0.recordReportedBackends(report.backendCounts, at: now) }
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
            || self.orphanTracker.withLock { $0.hasMissingBackends }
    }

    private func removeStaleOverrides() async {
        guard let cluster = self.cluster.withLock({ $0 }) else { return }
        let gone = self.missingBackends(of: self.overrides.withLock { $0 })
        let now = Duration.nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds))
        self.detachOrphans(in: cluster, at: now)
        for subject in self.staleOverrideTracker.withLock({ $0.updateAndFindStale(missingBackends: gone, at: now) }) {
            guard await cluster.setOverride(subject, value: nil) else { continue }
            self.logger.notice(
                "override removed: the backend is no longer discovered",
                metadata: ["pool": "\(subject.pool)", "backend": "\(subject.backend)"]
            )
        }
    }

    /// Ties an override to its pool's name once no member has found its server for the grace period.
    private func detachOrphans(in cluster: ClusterService, at now: Duration) {
        var orphans: [BackendOverride.Subject: BackendOverride] = [:]
        for backendOverride in self.overrides.withLock({ $0 })
        where backendOverride.targets.contains(where: { $0.otherPools != nil })
            && !backendOverride.targets.contains(where: { self.discovery.hasPool($0.pool) })
        {
            orphans[backendOverride.subject] = backendOverride
        }

        let keys: [BackendOverride.Subject: BackendKey] = orphans.mapValues(\.reportKey)
        var stale: [BackendOverride] = self.orphanTracker.withLock {
            $0.updateAndFindStale(missingBackends: keys, at: now)
        }
        .compactMap { orphans[$0] }
        for index in stale.indices {
            for target in stale[index].targets.indices { stale[index].targets[target].otherPools = nil }
        }
        if !stale.isEmpty { cluster.setOverrideTargets(from: stale) }
    }

    /// Returns the non-permanent overrides whose backend this node's service discovery no longer lists.
    private func missingBackends(of overrides: [BackendOverride]) -> [BackendOverride.Subject: BackendKey] {
        // Skip permanent overrides and those that add a backend, because service discovery never lists a backend that an operator added.
        let ending = overrides.filter {
            !$0.isPermanent && ($0.kind == .override || $0.value == BackendOverride.removedFromPoolValue)
        }
        var gone: [BackendOverride.Subject: BackendKey] = [:]
        var namesByPool: [String: Set<String>] = [:]
        for subject in ending.flatMap(\.currentSubjects) {
            namesByPool[subject.pool, default: []].insert(subject.backend)
        }
        for (pool, names) in namesByPool {
            namesByPool[pool] = self.discovery.backendsMissingFromDiscovery(names, of: pool)
        }
        for backendOverride in ending
        where backendOverride.currentSubjects.allSatisfy({ namesByPool[$0.pool]?.contains($0.backend) == true }) {
            gone[backendOverride.subject] = backendOverride.reportKey
        }
        return gone
    }
}

extension BackendOverride {
    /// The key under which members list the override's backend in their load reports, whatever they call it.
    fileprivate var reportKey: BackendKey {
        GossipKeyHasher.backendKey(self.subject.backend, inPool: self.subject.pool)
    }
}

import Base
import Cluster
import Control
import Discovery
import Gossip

/// Lists and removes operators' backend overrides, such as weights and drains, for the admin API.
struct BackendOverrideAdmin: Sendable {
    let cluster: ClusterService
    let discovery: Discovery

    func report() async -> [BackendOverrideReport] {
        let now = WallClock.unixMilliseconds
        return await self.cluster.overrides().map { backendOverride in
            let subject = backendOverride.subject
            let isListed = self.discovery.origin(ofBackend: subject.backend, inPool: subject.pool) == .list
            let isAddition =
                subject.property == .presence && backendOverride.value != BackendOverride.removedFromPoolValue
            return BackendOverrideReport(
                backendOverride,
                endsWithAddress: isListed && !isAddition && !backendOverride.isPermanent,
                now: now
            )
        }
    }

    /// Removes all overrides of a backend.
    func removeOverrides(pool: String, backend: String) async -> AdminCommandOutcome {
        let subjects = await self.cluster.overrides().map(\.subject).filter { $0.pool == pool && $0.backend == backend }
        guard !subjects.isEmpty else {
            return .notFound("\(pool)/\(backend) has no overrides; see apus overrides")
        }
        for subject in subjects {
            guard await self.cluster.setOverride(subject, value: nil) else {
                return .unavailable("the node is starting or shutting down")
            }
        }
        for kind in Set(subjects.map(\.property.kind)) {
            if let reason = await self.cluster.waitUntilOverridesSaved(kind) { return .notPersisted(reason) }
        }
        return .done
    }
}

extension BackendOverrideReport {
    fileprivate init(_ backendOverride: BackendOverride, endsWithAddress: Bool, now: UInt64) {
        self.init()
        (self.pool, self.backend, self.originNode) = (
            backendOverride.subject.pool, backendOverride.subject.backend, backendOverride.originNodeName
        )
        switch backendOverride.subject.property {
        case .weight: (self.change, self.weight) = (.weight, backendOverride.value.map { Int($0) })
        case .drain: self.change = .drain
        case .presence where backendOverride.value == BackendOverride.removedFromPoolValue: self.change = .removed
        case .presence: (self.change, self.weight) = (.added, backendOverride.value.map { Int($0) })
        }
        self.createdAt = Double(backendOverride.time.milliseconds) / 1_000
        self.secondsUntilExpiry = backendOverride.remainingMilliseconds(at: now).map { Double($0) / 1_000 }
        self.expiresWhenBackendLeavesPool = endsWithAddress
    }
}

import Base
import Cluster
import Control
import Discovery
import Gossip

/// Lists and removes overrides for the admin API.
struct OverrideAdmin: Sendable {
    let cluster: ClusterService
    let discovery: Discovery

    func report() async -> [OverrideReport] {
        let now = WallClock.milliseconds
        return await self.cluster.decisions().map { decision in
            let subject = decision.subject
            let isListed = self.discovery.origin(of: subject.backend, in: subject.pool) == .list
            let isAddition = subject.property == .presence && decision.value != BackendOverride.removed
            return OverrideReport(decision, endsWithAddress: isListed && !isAddition && !decision.isKept, now: now)
        }
    }

    /// Removes all overrides of a backend.
    func takeBack(pool: String, backend: String) async -> CommandOutcome {
        let subjects = await self.cluster.decisions().map(\.subject).filter { $0.pool == pool && $0.backend == backend }
        guard !subjects.isEmpty else {
            return .missing("\(pool)/\(backend) has no overrides; see apus overrides")
        }
        for subject in subjects {
            guard await self.cluster.decide(subject, value: nil) else {
                return .unavailable("the node is starting or shutting down")
            }
        }
        for kind in Set(subjects.map(\.property.kind)) {
            if let reason = await self.cluster.whenKept(kind) { return .notKept(reason) }
        }
        return .done
    }
}

extension OverrideReport {
    fileprivate init(_ decision: BackendOverride, endsWithAddress: Bool, now: UInt64) {
        self.init()
        (self.pool, self.backend, self.origin) = (decision.subject.pool, decision.subject.backend, decision.origin)
        switch decision.subject.property {
        case .weight: (self.change, self.weight) = (.weight, decision.value.map { Int($0) })
        case .drain: self.change = .drain
        case .presence where decision.value == BackendOverride.removed: self.change = .removed
        case .presence: (self.change, self.weight) = (.added, decision.value.map { Int($0) })
        }
        self.decidedAt = Double(decision.time.milliseconds) / 1_000
        self.expiresSeconds = decision.timeLeft(wall: now).map { Double($0) / 1_000 }
        self.endsWithAddress = endsWithAddress
    }
}

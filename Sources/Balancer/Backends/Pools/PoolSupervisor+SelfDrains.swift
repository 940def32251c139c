import ApusConfiguration
import Base
package import Health
import Logging

extension SupervisedBackend {
    /// The drain that the backend requested at its last health check.
    package var selfDrain: SelfDrain? { self.healthState?.selfDrain }

    /// Whether the backend's own drain is in effect, which it is not during a recheck.
    var drainsItself: Bool { self.selfDrain != nil && self.healthState?.state == .up && !self.isUnresolved }

    /// Whether the backend drains itself and no operator drains it, so that the pool may still use it in need.
    var isDrainedOnlyByItself: Bool { self.drainsItself && !self.overrides.isDraining }
}

/// The last resort and the deadlines for backends that drain themselves.
extension PoolSupervisor {
    /// Makes self-drained backends usable if no other is up, and otherwise sets the start of their deadlines.
    ///
    /// A release that removes the health page drains every backend, although all of them work.
    func applySelfDrains(now: Duration, unixMilliseconds wall: UInt64) {
        guard self.sharedPool.configuration.healthCheck?.hasDrainStatuses == true else { return }
        func hasBackend(_ state: BackendState) -> Bool { self.backends.contains { $0.state == state && $0.weight > 0 } }
        let wasIgnoring: Bool = self.backends.contains(where: \.isSelfDrainIgnored)
        let lacksBackend: Bool = self.policy.eligibility == .lenient && !hasBackend(.up)
        // A pending check may yet find a backend that is up.
        let isLastResort: Bool = lacksBackend && (wasIgnoring || !hasBackend(.unchecked))
        let skipsEjected: Bool = self.backends.contains { $0.isDrainedOnlyByItself && !$0.isEjected && $0.weight > 0 }
        for index in self.backends.indices {
            let backend: SupervisedBackend = self.backends[index]
            // In panic mode, the backend is already usable.
            let isIgnored: Bool = backend.isDrainedOnlyByItself && (isLastResort || backend.isUsable)
            if isIgnored, !(skipsEjected && backend.isEjected) { self.backends[index].isUsable = true }
            if backend.isSelfDrainIgnored, !isIgnored { self.backends[index].healthState?.restartSelfDrain(now: now) }
            self.backends[index].isSelfDrainIgnored = isIgnored
            let hasDeadlines: Bool = !isIgnored && (!lacksBackend || backend.overrides.isDraining)
            self.backends[index].selfDrainStartMilliseconds = self.backends[index].selfDrain.flatMap {
                hasDeadlines ? wall &- max(.zero, now - $0.since).nanoseconds / 1_000_000 : nil
            }
        }
        guard wasIgnoring != self.backends.contains(where: \.isSelfDrainIgnored) else { return }
        self.logger.log(
            level: wasIgnoring ? .notice : .warning,
            wasIgnoring
                ? "backends that drain themselves no longer get new traffic"
                : "backends that drain themselves get new traffic: too few others are up",
            metadata: ["pool": "\(self.sharedPool.settings.name)"]
        )
    }

    /// Logs the start or end of a backend's own drain.
    func logSelfDrain(ofBackend index: Int, previous: SelfDrain?) {
        if previous == nil, let drain = self.backends[index].selfDrain {
            self.log(backendIndex: index, "backend drains itself", ["reason": "\(drain.reason)"])
        } else if previous != nil, self.backends[index].selfDrain == nil, !self.backends[index].isDown {
            self.log(backendIndex: index, "backend no longer drains itself", [:])
        }
    }
}

import ApusConfiguration
import Balancing
import Base
import Logging

/// The order of the pool's queue.
extension PoolSupervisor {
    /// Handles proof of overload from this node or another.
    func queueOverloaded() {
        let (name, now): (String, Duration) = (self.sharedPool.settings.name, self.now())
        guard self.sharedPool.configuration.queue.order == .adaptive else {
            guard self.overloadLog.allow(name, at: now) else { return }
            return self.logger.warning(
                "pool is overloaded: queued requests time out or their clients give up",
                metadata: ["pool": "\(name)", "remedy": "add backends, or set 'queue: {order: adaptive}'"]
            )
        }
        guard self.queueOverload.extend(now: now) else { return }
        if self.overloadLog.allow(name, at: now) {
            self.logger.warning("pool is overloaded: serving the newest requests first", metadata: ["pool": "\(name)"])
        }
        self.publishSnapshot()
    }

    /// Returns to arrival order if the proof of overload has expired, and returns whether it did.
    func endQueueOverload(now: Duration) -> Bool {
        guard let end = self.queueOverload.endsAt, end <= now else { return false }
        self.queueOverload.endsAt = nil
        return true
    }
}

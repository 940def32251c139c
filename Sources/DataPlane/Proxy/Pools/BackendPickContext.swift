import Backends
import Balancing

/// The state that selects the backend for the next attempt of a request, TCP stream or UDP session.
struct BackendPickContext {
    var hashKey: UInt64 = 0
    /// The sticky session, if any.
    var stickySession: SessionAffinity?
    var triedBackends = TriedBackends()
    var priority: QueuePriority = .normal

    /// Moves the sticky session to another configuration of its pool.
    mutating func move(to replacementPool: PerLoopPoolState) {
        if self.stickySession?.applies(to: replacementPool) != true {
            self.stickySession = nil
        } else {
            self.stickySession?.move(to: replacementPool)
        }
    }
}

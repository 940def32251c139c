import Backends
import Balancing

/// The state that selects the backend for the next attempt of a request, TCP stream or UDP session.
struct BackendPickContext {
    var hashKey: UInt64 = 0
    /// The request's sticky session; nil in pools without sticky cookies.
    var stickySession: SessionAffinity?
    var triedBackends = TriedBackends()
    var priority: QueuePriority = .normal

    /// Moves the sticky session to another configuration of its pool.
    mutating func move(to replacementPool: PerLoopPoolState) {
        if replacementPool.backendList.stickyTable == nil {
            self.stickySession = nil
        } else {
            self.stickySession?.move(to: replacementPool)
        }
    }
}

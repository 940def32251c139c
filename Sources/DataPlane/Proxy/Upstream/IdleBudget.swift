import Backends

/// One event loop's part of the node's limit on idle backend connections.
///
/// The loop keeps a few spare permits, so that reusing a connection writes no shared memory.
struct IdleBudget {
    private var nodePermits: NonBlockingSemaphore = NonBlockingSemaphore()
    private var maxSpare: Int = 0
    private var spare: Int = 0
    private(set) var idleCount: Int = 0

    init() {}

    init(sharing nodePermits: NonBlockingSemaphore, loops: Int) {
        self.nodePermits = nodePermits
        self.maxSpare = min(64, nodePermits.capacity / loops / 4)
    }

    mutating func tryAcquire() -> Bool {
        if self.spare > 0 { self.spare -= 1 } else if !self.nodePermits.tryAcquire() { return false }
        self.idleCount += 1
        return true
    }

    /// Counts a connection that must be kept even beyond the limit.
    mutating func forceAcquire() {
        self.nodePermits.forceAcquire()
        self.idleCount += 1
    }

    mutating func release() {
        self.idleCount -= 1
        if self.spare < self.maxSpare { self.spare += 1 } else { self.nodePermits.release() }
    }
}

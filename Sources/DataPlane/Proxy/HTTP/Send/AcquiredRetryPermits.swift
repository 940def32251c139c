import Backends

/// The permits that a request holds in its pool's limit on concurrent retries.
///
/// There is more than one only if a reload replaced the request's pool between two retries.
struct AcquiredRetryPermits {
    private var acquiredSemaphores: [NonBlockingSemaphore] = []

    /// Acquires a slot in a concurrency limit, or returns false if the limit is reached.
    mutating func acquire(from semaphore: NonBlockingSemaphore) -> Bool {
        guard semaphore.tryAcquire() else { return false }
        self.acquiredSemaphores.append(semaphore)
        return true
    }

    /// Whether the request holds a slot in this limit.
    func contains(_ semaphore: NonBlockingSemaphore) -> Bool { self.acquiredSemaphores.contains { $0 === semaphore } }

    /// Releases the request's slot in the given concurrency limit, if it holds one.
    mutating func release(_ semaphore: NonBlockingSemaphore) {
        guard let index = self.acquiredSemaphores.firstIndex(where: { $0 === semaphore }) else { return }
        self.acquiredSemaphores.remove(at: index).release()
    }

    func releaseAll() {
        for counter in self.acquiredSemaphores { counter.release() }
    }
}

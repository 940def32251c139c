import Backends
import NIOConcurrencyHelpers

/// The limit on a listener's client connections; further clients wait in the kernel's queue, as with HAProxy's `maxconn`.
final class ListenerConnectionLimiter: Sendable {
    private let connectionSemaphore: NonBlockingSemaphore
    /// Callbacks that resume accepting once a slot is free.
    private let waiters = NIOLockedValueBox<[@Sendable () -> Void]>([])

    /// Creates a limit on concurrent connections.
    ///
    /// A nil `limit` means unlimited.
    init(limit: Int?) {
        self.connectionSemaphore = NonBlockingSemaphore(limit: limit)
    }

    /// Whether a connection limit is configured.
    ///
    /// Connections accepted before a reload adds a limit are not counted.
    var hasLimit: Bool { self.connectionSemaphore.isLimited }

    /// The number of further connections that the listener's limit allows.
    var remainingConnections: Int { self.connectionSemaphore.freeSlotCount }

    func acquire() { self.connectionSemaphore.forceAcquire() }

    /// Releases the slot of a closed connection.
    func release() {
        self.connectionSemaphore.release()
        self.notifyWaiters()
    }

    func setLimit(_ limit: Int?) {
        if self.connectionSemaphore.setLimit(limit) { self.notifyWaiters() }
    }

    /// Calls `action` once when a slot is free, on the thread that frees it.
    func whenAvailable(_ action: @escaping @Sendable () -> Void) {
        self.waiters.withLockedValue { $0.append(action) }
        // Check again, because a slot may have been freed just before the callback was registered.
        if self.remainingConnections > 0 { self.notifyWaiters() }
    }

    private func notifyWaiters() {
        let actions = self.waiters.withLockedValue { waiters in
            defer { waiters = [] }
            return waiters
        }
        for action in actions { action() }
    }
}

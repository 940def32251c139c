import ApusConfiguration
import Backends

/// A listener's limits on concurrent connections and requests, shared across event loops, sockets and reloads.
final class ListenerConcurrencyLimits: Sendable {
    let connectionLimiter: ListenerConnectionLimiter
    let inFlightRequestSemaphore: NonBlockingSemaphore
    let halfClosedClients: HalfClosedClients = HalfClosedClients()
    // The limits for these counters are in the listener's settings.
    let tlsHandshakes: NonBlockingSemaphore = NonBlockingSemaphore()
    let quicHandshakes: NonBlockingSemaphore = NonBlockingSemaphore()
    let udpSessions: NonBlockingSemaphore = NonBlockingSemaphore()

    init(_ listener: Listener) {
        self.connectionLimiter = ListenerConnectionLimiter(limit: listener.maxConnections)
        self.inFlightRequestSemaphore = NonBlockingSemaphore(limit: listener.maxRequests)
    }

    /// Adopts the limits of a new configuration.
    func apply(_ listener: Listener) {
        self.connectionLimiter.setLimit(listener.maxConnections)
        self.inFlightRequestSemaphore.setLimit(listener.maxRequests)
    }
}

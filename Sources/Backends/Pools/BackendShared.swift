package import ApusConfiguration
package import Balancing
import Gossip
package import Health
import NIOConcurrencyHelpers
package import NIOCore
import Synchronization

/// Called when no connection to a backend could be opened, so that its host name may be looked up again; returns at once.
///
/// Without a backend it concerns those whose host names have no address at all.
package typealias ConnectFailures = @Sendable (_ pool: String, _ backend: String?) -> Void

/// The state of one backend that all event loops share: its counters and its addresses.
///
/// It outlives all changes in which the backend keeps its name and address, whatever else changes about it.
package final class BackendShared: Sendable {
    /// Nanoseconds between two reports of failed connections.
    private static let tellingInterval: UInt64 = 1_000_000_000
    /// Nanoseconds for which no idle connection is kept to a backend that serves one at a time; then it is tried again.
    private static let keepingPause: UInt64 = 600_000_000_000

    package let name: String
    /// Where it listens, as configured.
    package let endpoint: Endpoint
    /// The key by which the cluster knows it.
    let key: BackendKey
    /// Exact number of exchanges in flight on this node.
    package let load = BackendLoad()
    /// Consecutive failures that live traffic saw.
    package let streak = FailureStreak()
    /// Requests without a complete response since the last health check; counted even if passive health is off.
    private let failedRequests = Atomic<Int>(0)
    /// Until when no idle connection is kept, in nanoseconds of the monotonic clock.
    let keptAgainAt = Atomic<UInt64>(0)
    private let pool: String
    /// Its address where that is no host name: it never changes, so no event loop waits for another to read it.
    private let fixed: [SocketAddress]?
    /// The addresses of its host name; nil where it has none.
    private let known: NIOLockedValueBox<BackendAddresses>?
    private let failures: ConnectFailures
    /// From when on a failed connection is reported again, in nanoseconds of the monotonic clock.
    private let nextWord = Atomic<UInt64>(0)

    /// A backend of a pool; `failures` is called with connections to it that fail, at most once a second.
    init(
        _ backend: ApusConfiguration.Pool.Backend,
        pool: String = "",
        failures: @escaping ConnectFailures = { _, _ in }
    ) {
        self.name = backend.name
        self.endpoint = backend.address
        self.key = ClusterKeys.backend(backend.name, of: pool)
        self.pool = pool
        self.failures = failures
        let addresses = Self.addresses(of: backend)
        self.fixed = if case .host = backend.address { nil } else { addresses }
        self.known = self.fixed == nil ? NIOLockedValueBox(BackendAddresses(addresses)) : nil
    }

    /// Counts a failure for ``takeFailedRequests()``, unless the backend sent a valid response.
    package func requestFailed(_ failure: BackendFailure) {
        if case .status = failure { return }
        self.failedRequests.wrappingAdd(1, ordering: .relaxed)
    }

    /// Returns the number of failed requests since the previous call.
    func takeFailedRequests() -> Int { self.failedRequests.exchange(0, ordering: .relaxed) }

    /// Stops keeping idle connections for a while, since the backend serves one connection at a time and an idle one would block
    /// others.
    func keepNothing(now: UInt64 = NIODeadline.now().uptimeNanoseconds) {
        self.keptAgainAt.store(now &+ Self.keepingPause, ordering: .relaxed)
    }

    /// Whether idle connections may be kept.
    package func mayKeep(now: UInt64) -> Bool { self.keptAgainAt.load(ordering: .relaxed) <= now }

    /// The addresses to connect to, the one to begin with first; empty while the backend's host name has none.
    ///
    /// Read only when a connection is opened.
    package var addresses: [SocketAddress] { self.fixed ?? self.known?.withLockedValue { $0.inOrder } ?? [] }

    /// Sets the addresses that the backend's host name has now.
    ///
    /// - Returns: Whether it has left an address that was in use.
    func setAddresses(of backend: ApusConfiguration.Pool.Backend) -> Bool {
        guard let known = self.known else { return false }
        let addresses = Self.addresses(of: backend)
        return known.withLockedValue { $0.change(to: addresses) }
    }

    /// No connection to one of the addresses could be opened; new ones begin with another.
    package func failed(at address: SocketAddress) { self.known?.withLockedValue { $0.failed(address) } }

    /// No connection could be opened, to whichever address; that is told of host names alone.
    package func reachFailed(now: UInt64 = NIODeadline.now().uptimeNanoseconds) {
        guard case .host = self.endpoint else { return }
        let next = self.nextWord.load(ordering: .relaxed)
        let later = now &+ Self.tellingInterval
        guard now >= next,
            self.nextWord.compareExchange(expected: next, desired: later, ordering: .relaxed).exchanged
        else { return }
        self.failures(self.pool, self.name)
    }

    /// A connection is being opened to one of the addresses.
    package func use(_ address: SocketAddress) { self.known?.withLockedValue { $0.use(address) } }

    /// Whether it still has an address.
    package func isStill(at address: SocketAddress) -> Bool { self.addresses.contains(address) }

    private static func addresses(of backend: ApusConfiguration.Pool.Backend) -> [SocketAddress] {
        let endpoints = if case .host = backend.address { backend.resolved } else { [backend.address] }
        return endpoints.compactMap { endpoint in
            switch endpoint {
            case .ip(let host, let port): try? SocketAddress(ipAddress: host, port: port)
            case .unix(let path): try? SocketAddress(unixDomainSocketPath: path)
            case .host: nil
            }
        }
    }
}

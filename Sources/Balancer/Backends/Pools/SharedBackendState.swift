import ApusConfiguration
package import Balancing
package import Base
import Gossip
package import Health
import NIOConcurrencyHelpers
package import NIOCore
import Synchronization

/// Called after a connect failure so that the backend's host name can be resolved again.
///
/// Must not block.
///
/// A nil backend stands for all backends of the pool whose host names have no address.
package typealias ConnectFailureHandler = @Sendable (_ pool: String, _ backend: String?) -> Void

/// The state of one backend that all event loops share: its counters and addresses.
///
/// It survives every change that preserves the backend's name and address.
package final class SharedBackendState: Sendable {
    /// The minimum interval between connect failure reports, in nanoseconds.
    private static let connectFailureReportInterval: UInt64 = 1_000_000_000
    /// Nanoseconds for which keep-alive is disabled for a backend that serves one connection at a time.
    private static let keepAliveSuspensionNanoseconds: UInt64 = 600_000_000_000

    package let name: String
    /// The configured address.
    package let endpoint: Endpoint
    /// The hash that identifies the backend in gossip.
    let gossipID: BackendKey
    /// The exact count of this node's in-flight requests and connections to the backend.
    package let load: BackendLoad
    package let connections: BackendConnections = BackendConnections()
    /// Consecutive failures in live traffic.
    package let failureStreak = ConsecutiveFailureCounter()
    /// The number of requests that got no complete response since the last health check, even with passive health checks off.
    private let failedRequestsSinceCheck = Atomic<Int>(0)
    /// When keep-alive is enabled again, in monotonic nanoseconds.
    let keepAliveResumesAt = Atomic<UInt64>(0)
    private let sourceTurn: Synchronization.Atomic<Int> = Atomic(0)
    package let poolName: String
    /// The address of a backend without a host name.
    ///
    /// It never changes, so reading it needs no lock.
    private let staticAddresses: [SocketAddress]?
    /// The resolved addresses, or nil for a backend without a host name.
    private let resolvedAddresses: NIOLockedValueBox<BackendAddresses>?
    private let onConnectFailure: ConnectFailureHandler
    /// The earliest time of the next connect failure report, in monotonic nanoseconds.
    private let nextConnectFailureReportAt = Atomic<UInt64>(0)

    /// Creates a backend's shared state, which calls `onConnectFailure` at most once a second.
    init(
        _ backend: ApusConfiguration.Pool.Backend,
        poolName: String = "",
        load: BackendLoad = BackendLoad(),
        onConnectFailure: @escaping ConnectFailureHandler = { _, _ in }
    ) {
        self.name = backend.name
        self.endpoint = backend.address
        self.gossipID = GossipKeyHasher.backendKey(backend.name, inPool: poolName)
        self.poolName = poolName
        self.load = load
        self.onConnectFailure = onConnectFailure
        let addresses = Self.addresses(of: backend)
        self.staticAddresses = if case .host = backend.address { nil } else { addresses }
        self.resolvedAddresses = self.staticAddresses == nil ? NIOLockedValueBox(BackendAddresses(addresses)) : nil
    }

    /// Counts a failure for ``takeFailedRequestCount()``, unless the backend sent a valid response.
    package func recordRequestFailure(_ failure: BackendFailure) {
        if case .status = failure { return }
        self.failedRequestsSinceCheck.wrappingAdd(1, ordering: .relaxed)
    }

    var hasFailedSinceCheck: Bool { self.failedRequestsSinceCheck.load(ordering: .relaxed) > 0 }

    /// Returns the number of failed requests since the previous call.
    func takeFailedRequestCount() -> Int { self.failedRequestsSinceCheck.exchange(0, ordering: .relaxed) }

    /// Temporarily disables keep-alive, because an idle connection blocks a backend that serves one at a time.
    func suspendKeepAlive(now: UInt64 = NIODeadline.now().uptimeNanoseconds) {
        self.keepAliveResumesAt.store(now &+ Self.keepAliveSuspensionNanoseconds, ordering: .relaxed)
    }

    /// Whether idle connections may be pooled.
    package func allowsKeepAlive(now: UInt64) -> Bool { self.keepAliveResumesAt.load(ordering: .relaxed) <= now }

    /// The addresses in order of preference, or none while the host name does not resolve.
    ///
    /// Read only when a connection is opened.
    package var addresses: [SocketAddress] {
        self.staticAddresses ?? self.resolvedAddresses?.withLockedValue { $0.addressesByPreference } ?? []
    }

    /// Returns the local address for the next connection to `address`, or nil to let the kernel choose.
    package func nextSource(among sources: [SocketAddress], for address: SocketAddress) -> SocketAddress? {
        let matching: [SocketAddress] = sources.filter { $0.protocol == address.protocol }
        return matching.isEmpty
            ? nil : matching[self.sourceTurn.wrappingAdd(1, ordering: .relaxed).oldValue % matching.count]
    }

    /// Updates the resolved addresses.
    ///
    /// - Returns: Whether an address in use was removed.
    func setAddresses(of backend: ApusConfiguration.Pool.Backend) -> Bool {
        guard let resolvedAddresses = self.resolvedAddresses else { return false }
        let addresses = Self.addresses(of: backend)
        return resolvedAddresses.withLockedValue { $0.replaceAddresses(with: addresses) }
    }

    /// Records a connect failure, so that new connections try another address first.
    package func recordConnectFailure(at address: SocketAddress) {
        self.resolvedAddresses?.withLockedValue { $0.recordFailure(address) }
    }

    /// Reports that no address could be reached.
    ///
    /// Only backends with a host name are reported.
    package func reportUnreachable(now: UInt64 = NIODeadline.now().uptimeNanoseconds) {
        guard case .host = self.endpoint else { return }
        let next = self.nextConnectFailureReportAt.load(ordering: .relaxed)
        let later = now &+ Self.connectFailureReportInterval
        guard now >= next,
            self.nextConnectFailureReportAt.compareExchange(expected: next, desired: later, ordering: .relaxed)
                .exchanged
        else { return }
        self.onConnectFailure(self.poolName, self.name)
    }

    /// Records that a connection is being opened to `address`.
    package func markAddressUsed(_ address: SocketAddress) {
        self.resolvedAddresses?.withLockedValue { $0.markUsed(address) }
    }

    /// Whether `address` is still one of the backend's addresses.
    package func hasAddress(_ address: SocketAddress) -> Bool { self.addresses.contains(address) }

    private static func addresses(of backend: ApusConfiguration.Pool.Backend) -> [SocketAddress] {
        let endpoints = if case .host = backend.address { backend.resolvedAddresses } else { [backend.address] }
        return endpoints.compactMap { endpoint in
            switch endpoint {
            case .ip(let host, let port): try? SocketAddress(ipAddress: host, port: port)
            case .unix(let path): try? SocketAddress(unixDomainSocketPath: path)
            case .host: nil
            }
        }
    }
}

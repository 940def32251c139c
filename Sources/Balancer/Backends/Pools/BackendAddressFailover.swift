package import ApusConfiguration
import Base
import EventLoops
import Glibc
package import NIOCore

/// Tries a backend's addresses in order until one accepts the connection.
///
/// The addresses share the connect timeout, so that an unresponsive one leaves time for the next.
package final class BackendAddressFailover: Sendable {
    /// The next step after a connect failure.
    package enum Step {
        case next(BackendAddressFailover)
        /// No address is left to try, and the connection fails with this error.
        case exhausted(any Error)
    }

    /// The maximum number of backend addresses tried per connection.
    ///
    /// The next connection starts with the untried ones.
    package static let maxAddresses = 4

    package let address: SocketAddress
    /// The connect timeout for `address`, in nanoseconds.
    package let timeout: UInt64
    /// The overall deadline for trying all addresses and completing the handshake, in monotonic nanoseconds.
    package let deadline: UInt64
    private let backend: SharedBackendState
    /// A health check's port or address to use instead of the backend's, if any.
    private let target: HealthCheck.Target?
    /// The addresses not yet tried.
    private let untriedAddresses: ArraySlice<SocketAddress>
    /// The error of the first failed address.
    private let firstError: (any Error)?

    /// Starts with the backend's preferred address, or returns nil if it has none.
    ///
    /// - Parameters:
    ///   - backend: The backend to connect to.
    ///   - target: A health check's port or address to use instead of the backend's, if any.
    ///   - timeout: The total for all addresses, in nanoseconds.
    ///   - now: The monotonic time in nanoseconds.
    package convenience init?(
        _ backend: SharedBackendState,
        target: HealthCheck.Target? = nil,
        timeout: UInt64,
        now: UInt64 = NIODeadline.now().uptimeNanoseconds
    ) {
        var addresses: ArraySlice<SocketAddress> = backend.addresses.prefix(Self.maxAddresses)
        if case .address(.ip(let host, let port))? = target {
            guard let address = try? SocketAddress(ipAddress: host, port: port) else { return nil }
            addresses = [address]
        }
        self.init(backend, target, addresses, deadline: now &+ timeout, now: now, firstError: nil)
    }

    private init?(
        _ backend: SharedBackendState,
        _ target: HealthCheck.Target?,
        _ addresses: ArraySlice<SocketAddress>,
        deadline: UInt64,
        now: UInt64,
        firstError: (any Error)?
    ) {
        guard var address = addresses.first, now < deadline else { return nil }
        if case .port(let port)? = target, address.port != nil { address.port = port }
        self.address = address
        self.timeout = (deadline - now) / UInt64(addresses.count)
        self.backend = backend
        self.target = target
        self.untriedAddresses = addresses.dropFirst()
        self.deadline = deadline
        self.firstError = firstError
        if target == nil { backend.markAddressUsed(address) }
    }

    package func source(among sources: [SocketAddress]) -> SocketAddress? {
        self.backend.nextSource(among: sources, for: self.address)
    }

    /// Whether no other address is left.
    var isLastAddress: Bool { self.untriedAddresses.isEmpty }

    /// Records a connect failure and returns the next step.
    package func recordFailure(_ error: any Error, now: UInt64 = NIODeadline.now().uptimeNanoseconds) -> Step {
        let code = (error as? IOError)?.errnoCode
        // If this host is out of resources, such as file descriptors, the backend's address is not at fault.
        if let code, code != EADDRNOTAVAIL, IOError.resourceExhaustionCodes.contains(code) { return .exhausted(error) }
        // A failure at another port or address says nothing about the backend's address, so do not record it.
        if self.target == nil { self.backend.recordConnectFailure(at: self.address) }
        // EADDRNOTAVAIL may only mean that this host lacks the address family, so prefer any other error.
        let firstError = self.firstError ?? (code == EADDRNOTAVAIL ? nil : error)
        let rest = BackendAddressFailover(
            self.backend,
            self.target,
            self.untriedAddresses,
            deadline: self.deadline,
            now: now,
            firstError: firstError
        )
        if let rest { return .next(rest) }
        self.backend.reportUnreachable(now: now)
        if let firstError { return .exhausted(firstError) }
        return .exhausted(
            StreamSocket.lacksSource(for: self.address) ? IOError(errnoCode: ENETUNREACH, reason: "connect") : error
        )
    }
}

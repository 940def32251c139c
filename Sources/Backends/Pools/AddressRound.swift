import EventLoops
import Glibc
package import NIOCore

/// The addresses that one new connection to a backend tries, one after the other, until one accepts.
///
/// They share the timeout for connecting, so that an address that never answers leaves time for the next.
package struct AddressRound {
    /// What follows when an address could not be connected to.
    package enum Step {
        case next(AddressRound)
        /// None is left, for this reason.
        case over(any Error)
    }

    /// The most addresses that one connection tries; the next connection begins with the others.
    package static let most = 4

    package let address: SocketAddress
    /// Nanoseconds that connecting to it may take.
    package let timeout: UInt64
    /// The deadline for all addresses together, and for the handshake with the one that accepts.
    package let end: UInt64
    private let backend: BackendShared
    /// Another port than the backend's own; nil for that one.
    private let port: Int?
    /// The addresses behind this one.
    private let others: ArraySlice<SocketAddress>
    /// Why the first of those before this one failed.
    private let fault: (any Error)?

    /// Begins with the address that new connections begin with; nil when none is known.
    ///
    /// - Parameters:
    ///   - backend: Whose addresses they are.
    ///   - port: Another port of the backend's host; nil for the backend's own.
    ///   - timeout: Nanoseconds for all of them together.
    ///   - now: The time.
    package init?(
        _ backend: BackendShared,
        port: Int? = nil,
        timeout: UInt64,
        now: UInt64 = NIODeadline.now().uptimeNanoseconds
    ) {
        let addresses = backend.addresses.prefix(Self.most)
        self.init(backend, port, addresses, end: now &+ timeout, now: now, fault: nil)
    }

    private init?(
        _ backend: BackendShared,
        _ port: Int?,
        _ addresses: ArraySlice<SocketAddress>,
        end: UInt64,
        now: UInt64,
        fault: (any Error)?
    ) {
        guard var address = addresses.first, now < end else { return nil }
        if let port, address.port != nil { address.port = port }
        self.address = address
        self.timeout = (end - now) / UInt64(addresses.count)
        self.backend = backend
        self.port = port
        self.others = addresses.dropFirst()
        self.end = end
        self.fault = fault
        if port == nil { backend.use(address) }
    }

    /// Whether no other address is left.
    var isLast: Bool { self.others.isEmpty }

    /// The address could not be connected to.
    package func failed(_ error: any Error, now: UInt64 = NIODeadline.now().uptimeNanoseconds) -> Step {
        let code = (error as? IOError)?.errnoCode
        // This host lacks a resource that every connection needs, which says nothing about the address.
        if let code, code != EADDRNOTAVAIL, IOError.exhaustionCodes.contains(code) { return .over(error) }
        // Another port belongs to another server.
        if self.port == nil { self.backend.failed(at: self.address) }
        // A host without an address of a family can reach no other of that family: a refusal tells more than this error.
        let fault = self.fault ?? (code == EADDRNOTAVAIL ? nil : error)
        let rest = AddressRound(self.backend, self.port, self.others, end: self.end, now: now, fault: fault)
        if let rest { return .next(rest) }
        self.backend.reachFailed(now: now)
        return .over(fault ?? error)
    }
}

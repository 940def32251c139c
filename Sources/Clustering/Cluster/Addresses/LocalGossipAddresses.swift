import Glibc
import Gossip
import NIOCore

/// This node's bound and advertised gossip addresses.
struct LocalGossipAddresses: Sendable {
    /// The address and port to which the gossip socket is bound.
    let boundAddress: SocketAddress
    /// The address at which others reach this node.
    let advertisedAddress: PeerAddress
    /// The advertised address of the other IP version, if any.
    let secondaryAdvertisedAddress: PeerAddress?
    /// Why ``advertisedAddress`` was chosen.
    let selectionReason: SelectionReason

    /// Why an address was chosen to be advertised, from lowest to highest priority.
    enum SelectionReason: Comparable {
        /// The source address of the default route, or the fallback on a host without a network.
        case defaultRoute
        /// The address of a seed on this host.
        case localSeed
        /// The source address of the route to a seed on another host.
        case routeToSeed
        /// The address is set in the configuration.
        case configured
    }

    /// Chooses the addresses for a bound socket, or returns nil if there is none to advertise.
    ///
    /// `advertise` is the configured address, if any.
    init?(
        bound: SocketAddress,
        advertise: SocketAddress?,
        seeds: [PeerAddress],
        isOnThisHost: (PeerAddress) -> Bool = { $0.isLoopback }
    ) {
        self.boundAddress = bound
        let port = UInt16(clamping: bound.port ?? 0)
        if let advertise {
            guard let address = Self.withPort(advertise, port) else { return nil }
            self.advertisedAddress = address
            self.secondaryAdvertisedAddress = nil
            self.selectionReason = .configured
            return
        }
        if let address = PeerAddress(bound), !address.isUnspecified {
            self.advertisedAddress = address
            self.secondaryAdvertisedAddress = nil
            self.selectionReason = .configured
            return
        }
        let isIPv4 = bound.protocol == .inet
        let sources = { (seeds: [PeerAddress]) in
            Self.sourceAddresses(towards: seeds, port: port, isIPv4: isIPv4).first { !$0.isLoopback }
        }
        if let address = sources(seeds.filter { !isOnThisHost($0) }) {
            self.advertisedAddress = address
            self.selectionReason = .routeToSeed
        } else if let address = sources(seeds.filter(isOnThisHost)) {
            self.advertisedAddress = address
            self.selectionReason = .localSeed
        } else if let address = Self.defaultRouteSourceAddress(port: port, isIPv4: isIPv4) {
            self.advertisedAddress = address
            self.selectionReason = .defaultRoute
        } else {
            return nil
        }
        guard !isIPv4, !self.advertisedAddress.isLoopback else {
            self.secondaryAdvertisedAddress = nil
            return
        }
        let isFirstIPv4 = self.advertisedAddress.isIPv4
        let others = seeds.filter { !isOnThisHost($0) && $0.isIPv4 != isFirstIPv4 }
        self.secondaryAdvertisedAddress =
            Self.sourceAddresses(towards: others, port: port, isIPv4: false).first { !$0.isLoopback && !$0.isLinkLocal }
            ?? HostInterfaceAddress.otherFamilyAddress(of: self.advertisedAddress, among: HostInterfaceAddress.all())
    }

    init(
        bound: SocketAddress,
        advertised: PeerAddress,
        secondaryAdvertised: PeerAddress? = nil,
        selectionReason: SelectionReason
    ) {
        self.boundAddress = bound
        self.advertisedAddress = advertised
        self.secondaryAdvertisedAddress = secondaryAdvertised
        self.selectionReason = selectionReason
    }

    /// All gossip addresses to advertise, the primary first.
    var allAdvertisedAddresses: [PeerAddress] {
        [self.advertisedAddress] + [self.secondaryAdvertisedAddress].compactMap { $0 }
    }

    /// The advertised addresses, formatted for display.
    var displayString: String { self.allAdvertisedAddresses.map(\.displayString).joined(separator: ", ") }

    /// The IP versions that the socket can send to.
    var ipVersions: IPVersions {
        guard let bound = PeerAddress(self.boundAddress) else { return [] }
        if self.boundAddress.protocol == .inet6, bound.isUnspecified { return .all }
        return bound.isIPv4 ? .v4 : .v6
    }

    /// Merges these newly chosen addresses with the previous ones, which are kept while still valid.
    ///
    /// A host may have several suitable addresses, and members should not flap between them.
    func preferringPrevious(_ previous: LocalGossipAddresses, hostAddresses: Set<[UInt8]>) -> LocalGossipAddresses {
        let isLost = previous.isAdvertisedAddressUnusable(among: hostAddresses)
        let first =
            (isLost ? self.advertisedAddress.isLoopback : self.selectionReason <= previous.selectionReason)
            ? previous : self
        // The secondary advertised address must have a different IP version from the primary one.
        let kept = [previous.secondaryAdvertisedAddress, previous.advertisedAddress].compactMap { $0 }.filter {
            hostAddresses.contains($0.bytes)
        }
        return LocalGossipAddresses(
            bound: self.boundAddress,
            advertised: first.advertisedAddress,
            secondaryAdvertised: (kept + self.allAdvertisedAddresses).first {
                $0.isIPv4 != first.advertisedAddress.isIPv4 && !$0.isLoopback
            },
            selectionReason: first.selectionReason
        )
    }

    /// Whether the primary advertised address is no longer assigned to this host, or is loopback and so unreachable
    /// from other hosts.
    func isAdvertisedAddressUnusable(among hostAddresses: Set<[UInt8]>) -> Bool {
        self.advertisedAddress.isLoopback
            || !hostAddresses.isEmpty && !hostAddresses.contains(self.advertisedAddress.bytes)
    }

    /// Whether no other host can reach the socket, directly or through a forwarded port.
    var isLoopbackOnly: Bool { PeerAddress(self.boundAddress)?.isLoopback == true && self.advertisedAddress.isLoopback }

    /// Whether the socket is bound to all of this host's addresses.
    private var isBoundToWildcard: Bool { PeerAddress(self.boundAddress)?.isUnspecified ?? true }

    /// Whether an address can be sent to from the socket.
    func canReach(_ address: PeerAddress) -> Bool { self.ipVersions.canReach(address) }

    /// The address to pass to the socket for sending to a member; nil when the socket cannot reach it.
    func socketAddress(forSendingTo address: PeerAddress) -> SocketAddress? {
        guard !address.isUnspecified, self.canReach(address) else { return nil }
        return self.boundAddress.protocol == .inet6 ? address.dualStackSocketAddress : address.socketAddress
    }

    func isLocal(_ address: PeerAddress, hostAddresses: Set<[UInt8]>) -> Bool {
        if self.allAdvertisedAddresses.contains(address) || address == PeerAddress(self.boundAddress) { return true }
        guard self.isBoundToWildcard, self.boundAddress.port == Int(address.port) else { return false }
        return address.isLoopback || hostAddresses.contains(address.bytes)
    }

    static func hostAddresses() -> Set<[UInt8]> { Set(HostInterfaceAddress.all().map(\.bytes)) }

    private static func withPort(_ address: SocketAddress, _ port: UInt16) -> PeerAddress? {
        var address = address
        if address.port == 0 { address.port = Int(port) }
        return PeerAddress(address).flatMap { $0.isUnspecified ? nil : $0 }
    }

    /// The source address of the default route; the loopback address on a host without any network.
    private static func defaultRouteSourceAddress(port: UInt16, isIPv4: Bool) -> PeerAddress? {
        // Use documentation addresses (RFC 5737, RFC 3849) as destinations, since they match only the default route. No
        // packet is sent.
        let elsewhere = [
            PeerAddress(bytes: [192, 0, 2, 1], port: 1),
            PeerAddress(bytes: [0x20, 0x01, 0x0D, 0xB8] + [UInt8](repeating: 0, count: 11) + [1], port: 1),
        ]
        let sources = Self.sourceAddresses(towards: elsewhere.compactMap { $0 }, port: port, isIPv4: isIPv4)
        return sources.first { !$0.isLoopback } ?? sources.first
            ?? PeerAddress(bytes: isIPv4 ? [127, 0, 0, 1] : [UInt8](repeating: 0, count: 15) + [1], port: port)
    }

    /// The source addresses that the kernel would use for each of these targets that it has a route to.
    private static func sourceAddresses(towards targets: [PeerAddress], port: UInt16, isIPv4: Bool) -> [PeerAddress] {
        targets.filter { !isIPv4 || $0.isIPv4 }.compactMap { Self.sourceAddress(towards: $0, port: port) }
    }

    private static func sourceAddress(towards target: PeerAddress, port: UInt16) -> PeerAddress? {
        let address = target.socketAddress
        let kind = CInt(SOCK_DGRAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue)
        let descriptor = socket(CInt(address.protocol.rawValue), kind, 0)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        guard address.withSockAddr({ connect(descriptor, $0, socklen_t($1)) }) == 0,
            let source = GossipSocket.localAddress(of: descriptor).flatMap({ PeerAddress($0) })
        else { return nil }
        return PeerAddress(bytes: source.bytes, port: port, scope: source.scope)
    }
}

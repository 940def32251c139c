import Base
import EventLoops
import Glibc
import Multiplexing
import NIOCore

/// Handles QUIC packets for unknown connections by forwarding them to the owning host or sending a stateless reset.
extension QUICEndpoint {
    /// The size in bytes of the largest QUIC packet that is forwarded to another host: the Ethernet MTU.
    private static let maxForwardedPacketSize = 1_500

    func handleUnknownConnection(
        _ packet: QUICPacket,
        id: ConnectionID,
        via clientPath: QUICNetworkPath,
        ecn: UInt8,
        now: UInt64
    ) {
        guard let kind = id.kind, let keys = self.sharedState.keys else { return self.countPacket(.dropped) }
        guard kind == .client else {
            // Never unwrap a packet that was itself relayed, so that packets cannot loop between hosts.
            guard clientPath.relay == nil, let relayed = RelayedQUICPacket(packet.datagram, keys: keys) else {
                return self.countPacket(.dropped)
            }
            return self.handleRelayedPacket(relayed, kind, from: clientPath.addressPair.client, now: now)
        }
        // Send a stateless reset only if the connection cannot be alive on another socket or node. Every node can
        // compute its reset token, so an attacker could otherwise kill it by replaying one of its packets here (RFC
        // 9000 section 21.11).
        for key in keys.all {
            let home = key.socketGroup(of: id)
            switch home == self.socketGroupID ? nil : self.sharedState.status(of: home.owner) {
            case nil
            where home == self.socketGroupID
                && (id.socketIndex == self.socketIndex || self.sockets.isSocketOwnedByNoProcess(at: id.socketIndex))
            , .gone:
                return self.sendStatelessResponse(countedAs: .reset, via: clientPath, now: now) {
                    packet.writeStatelessReset(to: $0, key: key)
                }
            case .alive(var address)
            where clientPath.relay == nil && packet.datagram.count <= Self.maxForwardedPacketSize:
                guard self.packetForwardingRateLimiter.tryAcquire(at: .nanoseconds(now)) else {
                    return self.countPacket(.rateLimited)
                }
                address.port = Int(home.port)
                self.countPacket(.forwarded)
                let owner = QUICNetworkPath.Relay(address: address, socketIndex: id.socketIndex)
                return self.relayPacket(
                    packet.datagram,
                    as: .forwarded,
                    of: clientPath.addressPair,
                    ecn: ecn,
                    to: owner
                )
            default: continue
            }
        }
        self.countPacket(.dropped)
    }

    /// Relays a client's inbound or outbound QUIC packet to another cluster host.
    func relayPacket(
        _ packet: UnsafeRawBufferPointer,
        as kind: ConnectionID.Kind,
        of addressPair: DatagramAddressPair,
        ecn: UInt8,
        to relayHost: QUICNetworkPath.Relay
    ) {
        guard let keys = self.sharedState.keys else { return }
        let relayed = RelayedQUICPacket(
            ingressSocket: (self.socketGroupID.port, self.socketIndex),
            ecn: ecn,
            addresses: withUnsafeBytes(of: addressPair) { Array($0) },
            packet: Array(packet)
        )
        if !self.relaySockets.send(
            relayed.serialized(as: kind, toSocketIndex: relayHost.socketIndex, keys: keys),
            to: relayHost.address
        ) {
            self.countPacket(.sendFailed)
        }
    }

    /// Handles a packet relayed by another host.
    private func handleRelayedPacket(
        _ relayed: RelayedQUICPacket,
        _ kind: ConnectionID.Kind,
        from host: RawSocketAddress,
        now: UInt64
    ) {
        let path = relayed.packedClientAndLocalAddresses.withUnsafeBytes {
            $0.loadUnaligned(as: DatagramAddressPair.self)
        }
        guard kind == .forwarded else {
            guard relayed.packet.count <= QUICPacket.maxSize else { return self.countPacket(.dropped) }
            self.worker.packetSender.packetBuffer.copyMemory(from: relayed.packet, byteCount: relayed.packet.count)
            self.countPacket(.relayedToClient)
            return self.sendPacket(
                length: relayed.packet.count,
                via: QUICNetworkPath(addressPair: path),
                ecn: relayed.ecn
            )
        }
        guard let address = try? SocketAddress(ipAddress: host.addressText, port: Int(relayed.ingressSocket.port))
        else {
            return
        }
        let clientPath = QUICNetworkPath(
            addressPair: path,
            relay: QUICNetworkPath.Relay(address: address, socketIndex: relayed.ingressSocket.slot)
        )
        relayed.packet.withUnsafeBytes { self.handleDatagram($0, via: clientPath, ecn: relayed.ecn, now: now) }
    }
}

/// The sockets on which an endpoint relays packets to other hosts.
///
/// The endpoint's socket forbids IP fragmentation, as QUIC requires, but an encapsulated full-size packet may need it.
struct QUICRelaySockets {
    private let sourceAddress: SocketAddress
    /// One socket per address family, opened on demand.
    private var socketsByFamily: [NIOBSDSocket.ProtocolFamily: CInt] = [:]

    /// Creates the relay for the QUIC endpoint at `address`, to which other hosts send their replies.
    init(from address: SocketAddress) {
        var source = address
        source.port = 0
        self.sourceAddress = source
    }

    /// Sends a datagram, and returns whether the kernel accepted it.
    mutating func send(_ datagram: [UInt8], to host: SocketAddress) -> Bool {
        guard
            let socket = self.socketsByFamily[host.protocol]
                ?? DatagramSocket.openSendSocket(to: host, from: self.sourceAddress)
        else {
            return false
        }
        self.socketsByFamily[host.protocol] = socket
        return host.withSockAddr { sendto(socket, datagram, datagram.count, CInt(MSG_DONTWAIT), $0, socklen_t($1)) }
            >= 0
    }

    mutating func close() {
        for socket in self.socketsByFamily.values { Glibc.close(socket) }
        self.socketsByFamily = [:]
    }
}

/// How a QUIC packet was handled, for metrics.
enum QUICPacketOutcome: Int, CaseIterable {
    /// The packet arrived directly from the client and was delivered to its QUIC connection.
    case received
    /// The packet was relayed by another cluster host and delivered to its QUIC connection.
    case relayed
    /// The packet was forwarded to the cluster host that owns its QUIC connection.
    case forwarded
    /// The packet was sent to the client on behalf of the cluster host that owns its QUIC connection.
    case relayedToClient
    case retry
    case refused
    case reset
    case versionNegotiation
    /// The packet was dropped by the rate limit on stateless responses or on forwarding to other hosts.
    case rateLimited
    case dropped
    /// An outgoing packet that the kernel did not accept.
    case sendFailed

    var name: StaticString {
        switch self {
        case .received: "received"
        case .relayed: "relayed"
        case .forwarded: "forwarded"
        case .relayedToClient: "returned"
        case .retry: "retry"
        case .refused: "refused"
        case .reset: "reset"
        case .versionNegotiation: "other_version"
        case .rateLimited: "limited"
        case .dropped: "dropped"
        case .sendFailed: "unsent"
        }
    }
}

import Base
import EventLoops
import Glibc
import Multiplexing
import NIOCore

/// Packets for unknown connections: forwarded to the owning host, or answered with a stateless reset.
extension QUICEndpoint {
    /// The largest packet that is forwarded to another host: the Ethernet MTU.
    private static let maxForwardedSize = 1_500

    func handleUnknownConnection(
        _ packet: QUICPacket,
        id: ConnectionID,
        by clientPath: QUICClientPath,
        ecn: UInt8,
        now: UInt64
    ) {
        guard let kind = id.kind, let keys = self.sharedState.keys else { return self.countPacket(.dropped) }
        guard kind == .client else {
            // Never unwrap a packet that was itself relayed, so that packets cannot loop between hosts.
            guard clientPath.relay == nil, let relayed = RelayedPacket(packet.datagram, keys: keys) else {
                return self.countPacket(.dropped)
            }
            return self.handleRelayedPacket(relayed, kind, from: clientPath.path.client, now: now)
        }
        // Every node can compute a stateless reset token. If one did so for a live connection, an attacker could kill
        // that connection by replaying one of its packets to the node (RFC 9000 section 21.11).
        for key in keys.all {
            let home = key.socketGroup(of: id)
            switch home == self.socketGroupID ? nil : self.sharedState.status(of: home.owner) {
            case nil
            where home == self.socketGroupID
                && (id.socketSlot == self.socketSlot || self.sockets.isSlotUnowned(id.socketSlot))
            , .gone:
                return self.sendStatelessResponse(.reset, by: clientPath, now: now) {
                    packet.writeStatelessReset(to: $0, key: key)
                }
            case .alive(var address) where clientPath.relay == nil && packet.datagram.count <= Self.maxForwardedSize:
                guard self.forwardingRateLimiter.allow(at: .nanoseconds(now)) else {
                    return self.countPacket(.rateLimited)
                }
                address.port = Int(home.port)
                self.countPacket(.forwarded)
                let owner = QUICClientPath.Relay(address: address, socketSlot: id.socketSlot)
                return self.relayPacket(packet.datagram, as: .forwarded, of: clientPath.path, ecn: ecn, to: owner)
            default: continue
            }
        }
        self.countPacket(.dropped)
    }

    /// Relays a client's inbound or outbound QUIC packet to another cluster host.
    func relayPacket(
        _ packet: UnsafeRawBufferPointer,
        as kind: ConnectionID.Kind,
        of path: DatagramPath,
        ecn: UInt8,
        to host: QUICClientPath.Relay
    ) {
        guard let keys = self.sharedState.keys else { return }
        let relayed = RelayedPacket(
            ingress: (self.socketGroupID.port, self.socketSlot),
            ecn: ecn,
            addresses: withUnsafeBytes(of: path) { Array($0) },
            packet: Array(packet)
        )
        if !self.relay.send(relayed.datagram(kind, slot: host.socketSlot, keys: keys), to: host.address) {
            self.countPacket(.sendFailed)
        }
    }

    /// Handles a packet relayed by another host.
    private func handleRelayedPacket(
        _ relayed: RelayedPacket,
        _ kind: ConnectionID.Kind,
        from host: RawSocketAddress,
        now: UInt64
    ) {
        let path = relayed.addresses.withUnsafeBytes { $0.loadUnaligned(as: DatagramPath.self) }
        guard kind == .forwarded else {
            guard relayed.packet.count <= QUICPacket.maxSize else { return self.countPacket(.dropped) }
            self.worker.packetSender.buffer.copyMemory(from: relayed.packet, byteCount: relayed.packet.count)
            self.countPacket(.relayedToClient)
            return self.send(relayed.packet.count, by: QUICClientPath(path: path), ecn: relayed.ecn)
        }
        guard let address = try? SocketAddress(ipAddress: host.addressText, port: Int(relayed.ingress.port)) else {
            return
        }
        let clientPath = QUICClientPath(
            path: path,
            relay: QUICClientPath.Relay(address: address, socketSlot: relayed.ingress.slot)
        )
        relayed.packet.withUnsafeBytes { self.handleDatagram($0, by: clientPath, ecn: relayed.ecn, now: now) }
    }
}

/// The sockets on which an endpoint relays packets to other hosts.
///
/// The endpoint's socket forbids IP fragmentation, as QUIC requires, but an encapsulated full-size packet may need it.
struct QUICRelay {
    private let source: SocketAddress
    /// One socket per address family, opened on demand.
    private var sockets: [NIOBSDSocket.ProtocolFamily: CInt] = [:]

    /// `address` is the endpoint's address, to which other hosts send their replies.
    init(from address: SocketAddress) {
        var source = address
        source.port = 0
        self.source = source
    }

    /// Sends a datagram, and returns whether the kernel accepted it.
    mutating func send(_ datagram: [UInt8], to host: SocketAddress) -> Bool {
        guard let socket = self.sockets[host.protocol] ?? DatagramSocket.openSendSocket(to: host, from: self.source)
        else {
            return false
        }
        self.sockets[host.protocol] = socket
        return host.withSockAddr { sendto(socket, datagram, datagram.count, CInt(MSG_DONTWAIT), $0, socklen_t($1)) }
            >= 0
    }

    mutating func close() {
        for socket in self.sockets.values { Glibc.close(socket) }
        self.sockets = [:]
    }
}

/// How a QUIC packet was handled, for metrics.
enum QUICPacketOutcome: Int, CaseIterable {
    /// Delivered to a connection directly from its client.
    case received
    /// Delivered to a connection through another host.
    case relayed
    /// Forwarded to the host that owns its connection.
    case forwarded
    /// Sent to the client on behalf of the owning host.
    case relayedToClient
    case retry
    case refused
    case reset
    case versionNegotiation
    /// Dropped by the rate limit on stateless responses or forwarding.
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

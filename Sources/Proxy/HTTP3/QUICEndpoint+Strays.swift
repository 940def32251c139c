import Base
import EventLoops
import Glibc
import Multiplexing
import NIOCore

/// Packets of connections that are not here: they go to the host that has them, or their clients are told that they are gone.
extension QUICEndpoint {
    /// Bytes of the longest packet that is forwarded: what Ethernet carries.
    private static let forwardedMax = 1_500

    func takeStray(_ packet: QUICPacket, id: ConnectionID, by way: ClientWay, congestion: UInt8, now: UInt64) {
        guard let kind = id.kind, let keys = self.shared.keys else { return self.count(.dropped) }
        guard kind == .client else {
            // What a client sends is never unwrapped, so that no packet goes round between hosts.
            guard way.relay == nil, let relayed = RelayedPacket(packet.datagram, keys: keys) else {
                return self.count(.dropped)
            }
            return self.unwrap(relayed, kind, from: way.path.client, now: now)
        }
        // All nodes can make the token of a reset. If one did so for a living connection, anybody could end it by sending one of its
        // packets to that node (RFC 9000 section 21.11).
        for key in keys.all {
            let home = key.home(of: id)
            switch home == self.home ? nil : self.shared.whereabouts(of: home.owner) {
            case nil where home == self.home && (id.slot == self.slot || self.sockets.isFree(id.slot)), .gone:
                return self.answer(.reset, by: way, now: now) { packet.writeReset(to: $0, key: key) }
            case .living(var address) where way.relay == nil && packet.datagram.count <= Self.forwardedMax:
                guard self.forwards.allow(at: .nanoseconds(now)) else { return self.count(.limited) }
                address.port = Int(home.port)
                self.count(.forwarded)
                let owner = ClientWay.Relay(address: address, slot: id.slot)
                return self.pass(packet.datagram, as: .forwarded, of: way.path, congestion: congestion, to: owner)
            default: continue
            }
        }
        self.count(.dropped)
    }

    /// Sends a client's packet, or one for a client, to another host.
    func pass(
        _ packet: UnsafeRawBufferPointer,
        as kind: ConnectionID.Kind,
        of path: DatagramPath,
        congestion: UInt8,
        to host: ClientWay.Relay
    ) {
        guard let keys = self.shared.keys else { return }
        let relayed = RelayedPacket(
            entrance: (self.home.port, self.slot),
            congestion: congestion,
            addresses: withUnsafeBytes(of: path) { Array($0) },
            packet: Array(packet)
        )
        if !self.relay.send(relayed.datagram(kind, slot: host.slot, keys: keys), to: host.address) {
            self.count(.unsent)
        }
    }

    /// Uses what another host has sent.
    private func unwrap(_ relayed: RelayedPacket, _ kind: ConnectionID.Kind, from host: SocketName, now: UInt64) {
        let path = relayed.addresses.withUnsafeBytes { $0.loadUnaligned(as: DatagramPath.self) }
        guard kind == .forwarded else {
            guard relayed.packet.count <= QUICPacket.sizeMax else { return self.count(.dropped) }
            self.worker.packets.room.copyMemory(from: relayed.packet, byteCount: relayed.packet.count)
            self.count(.returned)
            return self.send(relayed.packet.count, by: ClientWay(path: path), congestion: relayed.congestion)
        }
        guard let address = try? SocketAddress(ipAddress: host.addressText, port: Int(relayed.entrance.port)) else {
            return
        }
        let way = ClientWay(path: path, relay: ClientWay.Relay(address: address, slot: relayed.entrance.slot))
        relayed.packet.withUnsafeBytes { self.take($0, by: way, congestion: relayed.congestion, now: now) }
    }
}

/// The sockets by which an endpoint sends packets to other hosts.
///
/// Its own socket forbids fragments, as QUIC demands, but a client's full packet with what is added may need them.
struct QUICRelay {
    private let source: SocketAddress
    /// By the family of addresses; opened when they are needed.
    private var sockets: [NIOBSDSocket.ProtocolFamily: CInt] = [:]

    /// `address`: That of the endpoint, at which other hosts have to find it again.
    init(from address: SocketAddress) {
        var source = address
        source.port = 0
        self.source = source
    }

    /// Returns whether the kernel took it.
    mutating func send(_ datagram: [UInt8], to host: SocketAddress) -> Bool {
        guard let socket = self.sockets[host.protocol] ?? DatagramSocket.sender(to: host, from: self.source) else {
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

/// What became of a QUIC packet.
enum QUICOutcome: Int, CaseIterable {
    /// A connection took it from its client.
    case received
    /// A connection took it by way of another host.
    case relayed
    /// It went to the host that has its connection.
    case forwarded
    /// That host's answer went to the client.
    case returned
    case retry
    case refused
    case reset
    case otherVersion
    /// It was not answered or forwarded, since too many others were.
    case limited
    case dropped
    /// The kernel did not take a packet of this node.
    case unsent

    var name: StaticString {
        switch self {
        case .received: "received"
        case .relayed: "relayed"
        case .forwarded: "forwarded"
        case .returned: "returned"
        case .retry: "retry"
        case .refused: "refused"
        case .reset: "reset"
        case .otherVersion: "other_version"
        case .limited: "limited"
        case .dropped: "dropped"
        case .unsent: "unsent"
        }
    }
}

import Cryptography

/// A client's packet on its way between two hosts: from the one that received it to the one that has its connection, or back.
///
/// It goes to the other host's port of QUIC and begins like a packet with a short header, so that the kernel there gives it to the
/// right socket. All releases keep this layout:
///
/// | bytes | hold |
/// |---|---|
/// | 1 | 0x40 |
/// | 20 | a ``ConnectionID`` of the kind `forwarded` or `returned`, with the slot that is to get it |
/// | 2 | the port of the host that received it from the client |
/// | 1 | that host's slot |
/// | 1 | the ECN field |
/// | 48 | the client's address in the kernel's format, and the address that it sent to |
/// | any | the packet, which QUIC has encrypted |
/// | 16 | the beginning of the HMAC-SHA256 of all that |
package struct RelayedPacket: Equatable {
    package static let addressesSize = 48
    private static let headSize = 1 + ConnectionID.size + 4 + addressesSize
    private static let codeSize = 16

    /// The port and the slot at which the client's packets arrive.
    package var entrance: (port: UInt16, slot: Int)
    package var congestion: UInt8
    /// ``addressesSize`` bytes.
    package var addresses: [UInt8]
    package var packet: [UInt8]

    package init(entrance: (port: UInt16, slot: Int), congestion: UInt8, addresses: [UInt8], packet: [UInt8]) {
        self.entrance = entrance
        self.congestion = congestion
        self.addresses = addresses
        self.packet = packet
    }

    /// Reads a datagram; nil unless a node with one of the keys has made it.
    package init?(_ datagram: UnsafeRawBufferPointer, keys: QUICKeys) {
        guard datagram.count > Self.headSize + Self.codeSize else { return nil }
        let (bytes, code) = (Array(datagram.dropLast(Self.codeSize)), Array(datagram.suffix(Self.codeSize)))
        guard keys.all.contains(where: { areEqual(Self.code(of: bytes, key: $0), code) }) else { return nil }
        let start = 1 + ConnectionID.size
        self.entrance = (UInt16(bytes[start]) << 8 | UInt16(bytes[start + 1]), Int(bytes[start + 2]))
        self.congestion = bytes[start + 3]
        self.addresses = Array(bytes[(start + 4)..<Self.headSize])
        self.packet = Array(bytes[Self.headSize...])
    }

    /// The datagram for a slot of the other host.
    package func datagram(_ kind: ConnectionID.Kind, slot: Int, keys: QUICKeys) -> [UInt8] {
        var bytes: [UInt8] = [0x40]
        ConnectionID(kind, block: [UInt8](repeating: 0, count: 16), slot: slot).withBytes { bytes += $0 }
        bytes += [UInt8(self.entrance.port >> 8), UInt8(self.entrance.port & 255), UInt8(self.entrance.slot)]
        bytes += [self.congestion] + self.addresses + self.packet
        return bytes + Self.code(of: bytes, key: keys.current)
    }

    private static func code(of bytes: [UInt8], key: QUICKeys.Key) -> [UInt8] {
        Array(key.relay.code(of: bytes).prefix(Self.codeSize))
    }

    package static func == (one: Self, other: Self) -> Bool {
        one.entrance == other.entrance && one.congestion == other.congestion && one.addresses == other.addresses
            && one.packet == other.packet
    }
}

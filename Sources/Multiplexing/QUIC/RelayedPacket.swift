import Cryptography

/// A QUIC packet relayed between the host that the client reached and the host that owns the connection.
///
/// It is sent to the other host's QUIC port and starts like a short-header packet, so that the kernel steers it to the
/// right socket. The layout is stable across releases:
///
/// | bytes | content |
/// |---|---|
/// | 1 | 0x40 |
/// | 20 | a `forwarded` or `returned` ``ConnectionID`` with the destination slot |
/// | 2 | the ingress host's port |
/// | 1 | the ingress host's slot |
/// | 1 | the ECN bits |
/// | 48 | the client's raw socket address and the address it sent to |
/// | any | the encrypted QUIC packet |
/// | 16 | the truncated HMAC-SHA256 of all the above |
package struct RelayedPacket: Equatable {
    package static let addressesSize = 48
    private static let headSize = 1 + ConnectionID.size + 4 + addressesSize
    private static let macSize = 16

    /// The port and index of the socket at which the client's packets arrive.
    package var ingress: (port: UInt16, slot: Int)
    package var ecn: UInt8
    /// The client and local addresses, ``addressesSize`` bytes in total.
    package var addresses: [UInt8]
    package var packet: [UInt8]

    package init(ingress: (port: UInt16, slot: Int), ecn: UInt8, addresses: [UInt8], packet: [UInt8]) {
        self.ingress = ingress
        self.ecn = ecn
        self.addresses = addresses
        self.packet = packet
    }

    /// Parses a datagram; nil unless one of the keys authenticates it.
    package init?(_ datagram: UnsafeRawBufferPointer, keys: QUICKeys) {
        guard datagram.count > Self.headSize + Self.macSize else { return nil }
        let (bytes, mac) = (Array(datagram.dropLast(Self.macSize)), Array(datagram.suffix(Self.macSize)))
        guard keys.all.contains(where: { constantTimeEqual(Self.mac(of: bytes, key: $0), mac) }) else { return nil }
        let start = 1 + ConnectionID.size
        self.ingress = (UInt16(bytes[start]) << 8 | UInt16(bytes[start + 1]), Int(bytes[start + 2]))
        self.ecn = bytes[start + 3]
        self.addresses = Array(bytes[(start + 4)..<Self.headSize])
        self.packet = Array(bytes[Self.headSize...])
    }

    /// Serializes the datagram for the other host's socket at index `slot`.
    package func datagram(_ kind: ConnectionID.Kind, slot: Int, keys: QUICKeys) -> [UInt8] {
        var bytes: [UInt8] = [0x40]
        ConnectionID(kind, encryptedBlock: [UInt8](repeating: 0, count: 16), socketSlot: slot).withBytes { bytes += $0 }
        bytes += [UInt8(self.ingress.port >> 8), UInt8(self.ingress.port & 255), UInt8(self.ingress.slot)]
        bytes += [self.ecn] + self.addresses + self.packet
        return bytes + Self.mac(of: bytes, key: keys.current)
    }

    private static func mac(of bytes: [UInt8], key: QUICKeys.Key) -> [UInt8] {
        Array(key.relayMAC.authenticationCode(of: bytes).prefix(Self.macSize))
    }

    package static func == (one: Self, other: Self) -> Bool {
        one.ingress == other.ingress && one.ecn == other.ecn && one.addresses == other.addresses
            && one.packet == other.packet
    }
}

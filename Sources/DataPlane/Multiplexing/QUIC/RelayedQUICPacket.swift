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
package struct RelayedQUICPacket: Equatable {
    package static let packedAddressPairSize = 48
    private static let relayHeaderSize = 1 + ConnectionID.size + 4 + packedAddressPairSize
    private static let macSize = 16

    /// The port and index of the socket at which the client's packets arrive.
    package var ingressSocket: (port: UInt16, slot: Int)
    package var ecn: UInt8
    /// The packed client and local socket addresses, ``packedAddressPairSize`` bytes in total.
    package var packedClientAndLocalAddresses: [UInt8]
    package var packet: [UInt8]

    package init(ingressSocket: (port: UInt16, slot: Int), ecn: UInt8, addresses: [UInt8], packet: [UInt8]) {
        self.ingressSocket = ingressSocket
        self.ecn = ecn
        self.packedClientAndLocalAddresses = addresses
        self.packet = packet
    }

    /// Parses a datagram; nil unless one of the keys authenticates it.
    package init?(_ datagram: UnsafeRawBufferPointer, keys: QUICKeys) {
        guard datagram.count > Self.relayHeaderSize + Self.macSize else { return nil }
        let (bytes, mac) = (Array(datagram.dropLast(Self.macSize)), Array(datagram.suffix(Self.macSize)))
        guard keys.all.contains(where: { constantTimeEqual(Self.mac(of: bytes, key: $0), mac) }) else { return nil }
        let start = 1 + ConnectionID.size
        self.ingressSocket = (UInt16(bytes[start]) << 8 | UInt16(bytes[start + 1]), Int(bytes[start + 2]))
        self.ecn = bytes[start + 3]
        self.packedClientAndLocalAddresses = Array(bytes[(start + 4)..<Self.relayHeaderSize])
        self.packet = Array(bytes[Self.relayHeaderSize...])
    }

    /// Serializes the datagram for the other host's socket at index `socketIndex`.
    package func serialized(as kind: ConnectionID.Kind, toSocketIndex socketIndex: Int, keys: QUICKeys) -> [UInt8] {
        var bytes: [UInt8] = [0x40]
        ConnectionID(kind, encryptedBlock: [UInt8](repeating: 0, count: 16), socketIndex: socketIndex).withBytes {
            bytes += $0
        }
        bytes += [
            UInt8(self.ingressSocket.port >> 8), UInt8(self.ingressSocket.port & 255), UInt8(self.ingressSocket.slot),
        ]
        bytes += [self.ecn] + self.packedClientAndLocalAddresses + self.packet
        return bytes + Self.mac(of: bytes, key: keys.current)
    }

    private static func mac(of bytes: [UInt8], key: QUICKeys.Key) -> [UInt8] {
        Array(key.relayMAC.authenticationCode(of: bytes).prefix(Self.macSize))
    }

    package static func == (one: Self, other: Self) -> Bool {
        one.ingressSocket == other.ingressSocket && one.ecn == other.ecn
            && one.packedClientAndLocalAddresses == other.packedClientAndLocalAddresses
            && one.packet == other.packet
    }
}

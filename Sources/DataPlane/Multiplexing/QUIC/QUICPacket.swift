import CQUIC

/// A view of a datagram's version-independent QUIC header (RFC 8999), which can also write stateless responses.
///
/// Each `write` method needs a buffer of ``maxSize`` bytes and returns the response's length, or 0 for no response.
/// Responses are always shorter than the packet that triggered them.
package struct QUICPacket {
    package enum Form {
        /// A short-header packet, used after the handshake.
        case short
        /// A version 1 long-header packet, used during the handshake.
        case long
        case otherVersion
    }

    /// The maximum size of an outbound QUIC datagram, in bytes.
    package static let maxSize = Int(QUIC_PACKET_MAX)
    /// The minimum size in bytes of a datagram that opens a QUIC connection (RFC 9000 section 14.1).
    private static let minInitialDatagramSize = 1_200

    package let headerForm: Form
    package let datagram: UnsafeRawBufferPointer
    private let destinationIDBytes: UnsafeRawBufferPointer
    private var sourceIDBytes = UnsafeRawBufferPointer(start: nil, count: 0)

    /// Parses a datagram's QUIC header; nil if it is not a valid client packet.
    package init?(_ datagram: UnsafeRawBufferPointer) {
        guard datagram.count > ConnectionID.size else { return nil }
        self.datagram = datagram
        guard datagram[0] & 0x80 != 0 else {
            self.headerForm = .short
            self.destinationIDBytes = UnsafeRawBufferPointer(rebasing: datagram[1...ConnectionID.size])
            return
        }
        let version = UInt32(bigEndian: datagram.loadUnaligned(fromByteOffset: 1, as: UInt32.self))
        let middle = 6 + Int(datagram[5])
        // Version 0 is Version Negotiation, which only servers send.
        guard version != 0, middle < datagram.count, middle + Int(datagram[middle]) < datagram.count else { return nil }
        self.headerForm = version == 1 ? .long : .otherVersion
        self.destinationIDBytes = UnsafeRawBufferPointer(rebasing: datagram[6..<middle])
        self.sourceIDBytes = UnsafeRawBufferPointer(rebasing: datagram[(middle + 1)...].prefix(Int(datagram[middle])))
    }

    /// The destination connection ID; nil if it is too long for version 1.
    package var destinationConnectionID: ConnectionID? { ConnectionID(self.destinationIDBytes) }

    /// Writes a Version Negotiation packet.
    package func writeVersionNegotiation(to target: UnsafeMutableRawPointer) -> Int {
        guard self.datagram.count >= Self.minInitialDatagramSize else { return 0 }
        return max(0, quic_write_versions(target, quic_bytes(self.sourceIDBytes), quic_bytes(self.destinationIDBytes)))
    }

    /// Writes a stateless reset (RFC 9000 section 10.3), using the `key` that issued the packet's ID.
    package func writeStatelessReset(to target: UnsafeMutableRawPointer, key: QUICKeys.Key) -> Int {
        let count = UInt(min(self.datagram.count - 1, 43))
        return key.statelessResetSecret.withUnsafeBytes {
            max(0, quic_write_reset(target, count, quic_bytes(self.destinationIDBytes), quic_bytes($0)))
        }
    }
}

/// A view of a QUIC Initial packet.
///
/// Addresses are raw socket addresses, and dates are Unix nanoseconds.
package struct QUICInitialPacket {
    private(set) var parsedHeader = quic_opening()

    /// Parses a QUIC Initial packet and verifies its address validation token; nil if the packet cannot open a connection.
    package init?(_ packet: QUICPacket, from client: UnsafeRawBufferPointer, keys: QUICKeys, date: UInt64) {
        guard packet.headerForm == .long, quic_opening_read(&self.parsedHeader, quic_bytes(packet.datagram)) else {
            return nil
        }
        for key in keys.all where !self.isAddressValidated {
            key.addressTokenSecret.withUnsafeBytes {
                quic_opening_check(&self.parsedHeader, quic_bytes($0), quic_bytes(client), date)
            }
        }
    }

    /// Whether a token has validated the client's address.
    package var isAddressValidated: Bool { self.parsedHeader.proof == .retry || self.parsedHeader.proof == .earlier }

    /// Whether the packet carries an invalid Retry token.
    ///
    /// Clients do not accept a second Retry.
    package var hasInvalidRetryToken: Bool { self.parsedHeader.proof == .wrong }

    /// Writes a Retry packet with a new connection ID and an address validation token.
    package func writeRetry(
        to target: UnsafeMutableRawPointer,
        id: ConnectionID,
        clientAddress: UnsafeRawBufferPointer,
        keys: QUICKeys,
        unixNanoseconds: UInt64
    ) -> Int {
        var opening = self.parsedHeader
        return id.withBytes { id in
            keys.current.addressTokenSecret.withUnsafeBytes {
                max(
                    0,
                    quic_write_retry(
                        target,
                        &opening,
                        quic_bytes(id),
                        quic_bytes($0),
                        quic_bytes(clientAddress),
                        unixNanoseconds
                    )
                )
            }
        }
    }

    /// Writes a packet that rejects the connection.
    package func writeConnectionRejection(to target: UnsafeMutableRawPointer) -> Int {
        var opening = self.parsedHeader
        return max(0, quic_write_refusal(target, &opening))
    }
}

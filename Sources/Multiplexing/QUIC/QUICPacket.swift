import CQUIC

/// What the first bytes of a datagram say in every version of QUIC (RFC 8999), and the answers that need no connection.
///
/// It points into the datagram. Each answer is written to a place with room for ``sizeMax`` bytes, and is shorter than its cause;
/// its length is returned, and 0 for none.
package struct QUICPacket {
    package enum Form {
        /// A packet of a connection whose handshake is over.
        case short
        /// A packet of a handshake in version 1.
        case long
        case otherVersion
    }

    /// Bytes of the longest datagram that is sent.
    package static let sizeMax = Int(QUIC_PACKET_MAX)
    /// Bytes that a datagram needs to begin a connection (RFC 9000 section 14.1).
    private static let openingMin = 1_200

    package let form: Form
    package let datagram: UnsafeRawBufferPointer
    private let destination: UnsafeRawBufferPointer
    private var source = UnsafeRawBufferPointer(start: nil, count: 0)

    /// Nil for a datagram that no client sends.
    package init?(_ datagram: UnsafeRawBufferPointer) {
        guard datagram.count > ConnectionID.size else { return nil }
        self.datagram = datagram
        guard datagram[0] & 0x80 != 0 else {
            self.form = .short
            self.destination = UnsafeRawBufferPointer(rebasing: datagram[1...ConnectionID.size])
            return
        }
        let version = UInt32(bigEndian: datagram.loadUnaligned(fromByteOffset: 1, as: UInt32.self))
        let middle = 6 + Int(datagram[5])
        // Version 0 is a server's list of versions.
        guard version != 0, middle < datagram.count, middle + Int(datagram[middle]) < datagram.count else { return nil }
        self.form = version == 1 ? .long : .otherVersion
        self.destination = UnsafeRawBufferPointer(rebasing: datagram[6..<middle])
        self.source = UnsafeRawBufferPointer(rebasing: datagram[(middle + 1)...].prefix(Int(datagram[middle])))
    }

    /// The connection that it is for; nil where its ID is too long for version 1.
    package var id: ConnectionID? { ConnectionID(self.destination) }

    /// Tells a client of another version which one there is.
    package func writeVersions(to target: UnsafeMutableRawPointer) -> Int {
        guard self.datagram.count >= Self.openingMin else { return 0 }
        return max(0, quic_write_versions(target, quic_bytes(self.source), quic_bytes(self.destination)))
    }

    /// Tells a client that its connection is gone (RFC 9000 section 10.3); `key`: The one that made the packet's ID.
    package func writeReset(to target: UnsafeMutableRawPointer, key: QUICKeys.Key) -> Int {
        let count = UInt(min(self.datagram.count - 1, 43))
        return key.resets.withUnsafeBytes {
            max(0, quic_write_reset(target, count, quic_bytes(self.destination), quic_bytes($0)))
        }
    }
}

/// A packet that can begin a connection; it points into its datagram.
///
/// Addresses are in the kernel's format, dates in nanoseconds since 1970.
package struct QUICOpening {
    private(set) var library = quic_opening()

    /// Reads a packet and checks its token; nil when it begins no connection.
    package init?(_ packet: QUICPacket, from client: UnsafeRawBufferPointer, keys: QUICKeys, date: UInt64) {
        guard packet.form == .long, quic_opening_read(&self.library, quic_bytes(packet.datagram)) else { return nil }
        for key in keys.all where !self.isProven {
            key.tokens.withUnsafeBytes { quic_opening_check(&self.library, quic_bytes($0), quic_bytes(client), date) }
        }
    }

    /// Whether the client has shown that it receives at its address.
    package var isProven: Bool { self.library.proof == .retry || self.library.proof == .earlier }

    /// Whether it answers a Retry packet with a token that is no good; such a client takes no second one.
    package var hasWrongToken: Bool { self.library.proof == .wrong }

    /// Asks the client to send its packet again to a new ID, with a token that proves its address.
    package func writeRetry(
        to target: UnsafeMutableRawPointer,
        id: ConnectionID,
        client: UnsafeRawBufferPointer,
        keys: QUICKeys,
        date: UInt64
    ) -> Int {
        var opening = self.library
        return id.withBytes { id in
            keys.current.tokens.withUnsafeBytes {
                max(0, quic_write_retry(target, &opening, quic_bytes(id), quic_bytes($0), quic_bytes(client), date))
            }
        }
    }

    /// Tells the client that it gets no connection.
    package func writeRefusal(to target: UnsafeMutableRawPointer) -> Int {
        var opening = self.library
        return max(0, quic_write_refusal(target, &opening))
    }
}

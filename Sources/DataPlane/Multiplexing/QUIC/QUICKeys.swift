import CQUIC
package import Cryptography

/// Identifies the group of sockets that owns a connection.
///
/// Only cluster members can decrypt it from a connection ID.
package struct QUICSocketGroupID: Hashable, Sendable {
    /// A hash of the name of the host or node that owns the sockets.
    package struct Owner: Hashable, Sendable {
        let bytes: [UInt8]

        /// Returns the owner ID, a hash of the host name, for QUIC sockets that belong to the host.
        ///
        /// The host's Apus instances share such sockets, which outlive each instance.
        package static func host(_ name: String) -> Self {
            Self(bytes: QUICSocketGroupID.truncatedHash(of: "host \(name)", byteCount: 6))
        }

        /// Returns the owner ID, a hash of the node name, for QUIC sockets that the node opened itself.
        package static func node(_ name: String) -> Self {
            Self(bytes: QUICSocketGroupID.truncatedHash(of: "node \(name)", byteCount: 6))
        }
    }

    package let owner: Owner
    package let port: UInt16
    /// A hash of the bind address, since several addresses may share a port.
    private let addressHash: [UInt8]

    package init(_ owner: Owner, addressHash: String, port: UInt16) {
        self.owner = owner
        self.port = port
        self.addressHash = Self.truncatedHash(of: addressHash, byteCount: 2)
    }

    /// Decodes the socket group from the first ten bytes of a connection ID's decrypted AES block.
    fileprivate init(block: [UInt8]) {
        self.owner = Owner(bytes: Array(block[0..<6]))
        self.port = UInt16(block[6]) << 8 | UInt16(block[7])
        self.addressHash = Array(block[8..<10])
    }

    fileprivate var bytes: [UInt8] {
        self.owner.bytes + [UInt8(self.port >> 8), UInt8(self.port & 255)] + self.addressHash
    }

    private static func truncatedHash(of text: String, byteCount: Int) -> [UInt8] {
        Array(SHA256.hash(Array(text.utf8)).prefix(byteCount))
    }
}

/// The QUIC keys, which every node derives identically from the cluster key.
package struct QUICKeys: Sendable {
    /// The keys for connection IDs, tokens, session tickets and packet relaying, all derived from one secret.
    package struct Key: Sendable {
        fileprivate let connectionIDCipher: AES128
        /// The secret for address validation tokens.
        let addressTokenSecret: [UInt8]
        /// The secret for stateless reset tokens.
        let statelessResetSecret: [UInt8]
        /// The key for TLS session tickets.
        let sessionTicketKey: [UInt8]
        /// The HMAC that authenticates QUIC packets relayed between hosts.
        let relayMAC: HMACSHA256

        fileprivate init(_ secret: SymmetricKey) {
            let root = HMACSHA256(
                key: HKDFSHA256.deriveKey(from: secret, salt: Array("apus quic 1".utf8), info: [], outputByteCount: 32)
            )
            func derive(_ purpose: String) -> [UInt8] { root.authenticationCode(of: Array(purpose.utf8)) }
            self.connectionIDCipher = AES128(
                key: SymmetricKey(data: Array(derive("ids").prefix(AES128.keyAndBlockSize)))
            )
            self.addressTokenSecret = derive("tokens")
            self.statelessResetSecret = derive("resets")
            self.sessionTicketKey = derive("tickets 1") + derive("tickets 2")
            self.relayMAC = HMACSHA256(key: SymmetricKey(data: derive("relay")))
        }

        /// Creates a connection ID that routes packets to the socket at `socketIndex` in a socket group.
        package func makeConnectionID(_ socketGroup: QUICSocketGroupID, socketIndex: Int) -> ConnectionID {
            var block = socketGroup.bytes
            let used = block.count
            block += repeatElement(0, count: AES128.keyAndBlockSize - used)
            block.withUnsafeMutableBytes {
                quic_random($0.baseAddress?.advanced(by: used), UInt(AES128.keyAndBlockSize - used))
            }
            return ConnectionID(
                .client,
                encryptedBlock: self.connectionIDCipher.encrypt(block),
                socketIndex: socketIndex
            )
        }

        /// Decrypts a connection ID to find the group of UDP sockets that owns the connection.
        ///
        /// The result is meaningless if the ID was encrypted with another key.
        package func socketGroup(of id: ConnectionID) -> QUICSocketGroupID {
            QUICSocketGroupID(block: self.connectionIDCipher.decrypt(id.encryptedSocketGroupID))
        }
    }

    /// The keys used to issue new connection IDs, address validation tokens and TLS session tickets.
    package let current: Key
    /// The current key plus those that other nodes may use during key rotation.
    package let all: [Key]

    package init(_ secret: SymmetricKey, others: [SymmetricKey] = []) {
        self.current = Key(secret)
        self.all = [self.current] + others.map { Key($0) }
    }
}

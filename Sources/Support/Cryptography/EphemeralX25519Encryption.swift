import CNettle

/// Encrypts for one receiver with an ephemeral X25519 key exchange (RFC 7748).
///
/// The receiver creates a ``KeyPair`` and sends its public key. This gives forward secrecy: recorded traffic stays
/// secret even if all long-term keys leak. It does not authenticate the peer, so both messages must be authenticated
/// separately.
package enum EphemeralX25519Encryption {
    /// The size in bytes of a public or private key.
    package static let keySize = 32
    private static let salt = Array("apus ephemeral 1".utf8)

    /// The receiver's ephemeral key pair, kept until the response arrives.
    package struct KeyPair: Sendable {
        private let secret: [UInt8]
        /// The X25519 public key to send to the peer.
        package let publicKey: [UInt8]

        /// Creates a key pair from a random, single-use `secret`; nil unless it has ``EphemeralX25519Encryption/keySize``
        /// bytes.
        package init?(secret: [UInt8]) {
            guard secret.count == keySize else { return nil }
            self.secret = secret
            var publicKey = [UInt8](repeating: 0, count: keySize)
            nettle_curve25519_mul_g(&publicKey, secret)
            self.publicKey = publicKey
        }

        /// Decrypts a message that was encrypted for this key pair; nil if decryption fails.
        package func open(_ sealed: [UInt8]) -> [UInt8]? {
            guard sealed.count >= keySize else { return nil }
            let peerPublicKey = Array(sealed.prefix(keySize))
            guard let key = deriveSharedKey(with: peerPublicKey, receiver: publicKey, sender: peerPublicKey) else {
                return nil
            }
            return AES256GCM.open(sealed[keySize...], key: key, nonce: nonce, authenticating: [])
        }

        /// Derives the shared AES key by X25519; nil if the peer's public key yields an all-zero secret.
        fileprivate func deriveSharedKey(with peerPublicKey: [UInt8], receiver: [UInt8], sender: [UInt8])
            -> SymmetricKey?
        {
            var shared = [UInt8](repeating: 0, count: keySize)
            nettle_curve25519_mul(&shared, secret, peerPublicKey)
            guard shared.contains(where: { $0 != 0 }) else { return nil }
            let secret = SymmetricKey(data: shared)
            return HKDFSHA256.deriveKey(
                from: secret,
                salt: salt,
                info: receiver + sender,
                outputByteCount: AES256GCM.keySize
            )
        }
    }

    /// Encrypts a message for a receiver's ephemeral public key.
    ///
    /// - Parameters:
    ///   - plaintext: The plaintext.
    ///   - publicKey: The receiver's public key.
    ///   - ephemeralSecret: ``keySize`` random bytes that are used once.
    /// - Returns: The sender's public key followed by the ciphertext; nil for keys of the wrong size.
    package static func seal(_ plaintext: [UInt8], for publicKey: [UInt8], ephemeralSecret: [UInt8]) -> [UInt8]? {
        guard publicKey.count == keySize, let own = KeyPair(secret: ephemeralSecret),
            let key = own.deriveSharedKey(with: publicKey, receiver: publicKey, sender: own.publicKey),
            let sealed = AES256GCM.seal(plaintext, key: key, nonce: nonce, authenticating: [])
        else { return nil }
        return own.publicKey + sealed
    }

    /// The nonce may be constant, since each key encrypts only once.
    private static let nonce = [UInt8](repeating: 0, count: AES256GCM.nonceSize)
}

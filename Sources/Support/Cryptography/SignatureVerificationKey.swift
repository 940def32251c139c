import CNettle

/// A public key for verifying signatures.
package enum SignatureVerificationKey: Sendable, Hashable {
    /// An RSA key with big-endian numbers.
    case rsa(modulus: [UInt8], exponent: [UInt8])
    /// A key for ECDSA: both coordinates of a point, each padded to the size of the curve.
    case curve(Curve, point: [UInt8])
    /// A key for Ed25519 (RFC 8032): 32 bytes.
    case ed25519([UInt8])

    package enum Curve: String, Sendable, CaseIterable {
        /// The NIST elliptic curves for ECDSA.
        case p256 = "P-256"
        case p384 = "P-384"
        case p521 = "P-521"

        /// The size in bytes of a curve coordinate, and of a signature's R and S values.
        package var coordinateSize: Int {
            switch self {
            case .p256: 32
            case .p384: 48
            case .p521: 66
            }
        }
    }

    /// Whether the key is long enough to be secure, and short enough for quick checks.
    package var hasAcceptableSize: Bool {
        switch self {
        case .rsa(let modulus, let exponent):
            (256...1_024).contains(modulus.drop { $0 == 0 }.count) && (1...8).contains(exponent.count)
        case .curve(let curve, let point): point.count == 2 * curve.coordinateSize
        case .ed25519(let bytes): bytes.count == 32
        }
    }

    /// Whether a signature for a message was made with this key.
    ///
    /// - Parameters:
    ///   - signature: The signature in the format of JSON Web Signatures (RFC 7518).
    ///   - message: The signed bytes.
    ///   - algorithm: The algorithm of the signature.
    /// - Returns: Whether it is valid; false also when the algorithm does not fit the key.
    package func isValidSignature(_ signature: [UInt8], of message: [UInt8], using algorithm: SignatureAlgorithm)
        -> Bool
    {
        guard hasAcceptableSize else { return false }
        let digest = algorithm.digest(of: message)
        switch (self, algorithm.scheme) {
        case (.rsa(let modulus, let exponent), .pkcs1), (.rsa(let modulus, let exponent), .pss):
            let info = algorithm.scheme == .pkcs1 ? Self.digestInfo(of: digest) : []
            return apus_rsa_verify(
                modulus,
                modulus.count,
                exponent,
                exponent.count,
                info,
                info.count,
                digest,
                digest.count,
                signature,
                signature.count
            ) != 0
        case (.curve(let curve, let point), .curve(let wanted)):
            guard curve == wanted, signature.count == 2 * curve.coordinateSize else { return false }
            return apus_ecdsa_verify(curve.coordinateSize, point, digest, digest.count, signature) != 0
        case (.ed25519(let bytes), .ed25519):
            return signature.count == 64 && nettle_ed25519_sha512_verify(bytes, message.count, message, signature) != 0
        default: return false
        }
    }

    /// The DER DigestInfo of a SHA-2 hash (RFC 8017 section 9.2).
    private static func digestInfo(of digest: [UInt8]) -> [UInt8] {
        let size = UInt8(digest.count)
        let name: [UInt8] = [0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, size / 16 - 1]
        return [0x30, 17 + size, 0x30, 0x0D, 0x06, 0x09] + name + [0x05, 0x00, 0x04, size] + digest
    }
}

/// JWS signature algorithms (RFC 7518 section 3.1 and RFC 8037).
package enum SignatureAlgorithm: String, Sendable, CaseIterable {
    /// RSASSA-PKCS1-v1_5 signatures with SHA-2 hashes.
    case rs256 = "RS256"
    case rs384 = "RS384"
    case rs512 = "RS512"
    /// RSASSA-PSS signatures with SHA-2 hashes.
    case ps256 = "PS256"
    case ps384 = "PS384"
    case ps512 = "PS512"
    /// ECDSA with P-256, P-384 and P-521.
    case es256 = "ES256"
    case es384 = "ES384"
    case es512 = "ES512"
    case edDSA = "EdDSA"

    fileprivate enum Scheme: Equatable {
        case pkcs1, pss, ed25519
        case curve(SignatureVerificationKey.Curve)
    }

    fileprivate var scheme: Scheme {
        switch self {
        case .rs256, .rs384, .rs512: .pkcs1
        case .ps256, .ps384, .ps512: .pss
        case .es256: .curve(.p256)
        case .es384: .curve(.p384)
        case .es512: .curve(.p521)
        case .edDSA: .ed25519
        }
    }

    /// The hash of a message that is signed; empty for algorithms that sign the message itself.
    fileprivate func digest(of message: [UInt8]) -> [UInt8] {
        switch self {
        case .rs256, .ps256, .es256: SHA256.hash(message)
        case .rs384, .ps384, .es384: SHA512Family.sha384(message)
        case .rs512, .ps512, .es512: SHA512Family.sha512(message)
        case .edDSA: []
        }
    }
}

/// SHA-384 and SHA-512 (FIPS 180-4).
private enum SHA512Family {
    static func sha384(_ bytes: [UInt8]) -> [UInt8] {
        var state = sha512_ctx()
        nettle_sha384_init(&state)
        nettle_sha512_update(&state, bytes.count, bytes)
        var digest = [UInt8](repeating: 0, count: 48)
        nettle_sha384_digest(&state, digest.count, &digest)
        return digest
    }

    static func sha512(_ bytes: [UInt8]) -> [UInt8] {
        var state = sha512_ctx()
        nettle_sha512_init(&state)
        nettle_sha512_update(&state, bytes.count, bytes)
        var digest = [UInt8](repeating: 0, count: 64)
        nettle_sha512_digest(&state, digest.count, &digest)
        return digest
    }
}

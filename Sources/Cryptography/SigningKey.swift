import CGnuTLS

/// A P-256 private key for certificates and signed requests; never logged.
package struct SigningKey: Sendable, Equatable {
    /// The size in bytes of a curve coordinate, and of a signature's R and S values.
    private static let coordinateSize = 32

    /// PKCS #8 in PEM, without a passphrase.
    package let pem: [UInt8]
    /// The public key's x coordinate, 32 bytes.
    package let x: [UInt8]
    /// The public key's y coordinate, 32 bytes.
    package let y: [UInt8]

    /// Parses a PEM key; nil unless it is a P-256 key.
    package init?(pem: [UInt8]) {
        guard let key = GnuTLSPrivateKey(pem: pem) else { return nil }
        self.init(key, pem: pem)
    }

    /// Generates a key; nil if no randomness is available.
    package static func generate() -> SigningKey? {
        guard let key = GnuTLSPrivateKey.generate(), let pem = key.pem else { return nil }
        return SigningKey(key, pem: pem)
    }

    private init?(_ key: GnuTLSPrivateKey, pem: [UInt8]) {
        guard let (x, y) = key.coordinates, let x = Self.padded(x), let y = Self.padded(y) else { return nil }
        self.pem = pem
        self.x = x
        self.y = y
    }

    /// Signs with deterministic ECDSA and SHA-256 (RFC 6979).
    ///
    /// - Returns: R and S, 32 bytes each, as in JWS; nil only if GnuTLS fails.
    package func signature(of message: [UInt8]) -> [UInt8]? {
        guard let signed = GnuTLSPrivateKey(pem: pem)?.signature(of: message) else { return nil }
        var (r, s) = (gnutls_datum_t(), gnutls_datum_t())
        guard GnuTLSBytes.withDatum(signed, { gnutls_decode_rs_value($0, &r, &s) }) == GNUTLS_E_SUCCESS else {
            return nil
        }
        let halves = [r, s].map { Array(UnsafeBufferPointer(start: $0.data, count: Int($0.size))) }
        apus_gnutls_release(r)
        apus_gnutls_release(s)
        guard let first = Self.padded(halves[0]), let second = Self.padded(halves[1]) else { return nil }
        return first + second
    }

    /// Left-pads a number to the coordinate size; nil if it is too large.
    private static func padded(_ number: [UInt8]) -> [UInt8]? {
        let digits = number.drop { $0 == 0 }
        guard digits.count <= coordinateSize else { return nil }
        return [UInt8](repeating: 0, count: coordinateSize - digits.count) + digits
    }

    /// Compares in constant time.
    package static func == (left: SigningKey, right: SigningKey) -> Bool { constantTimeEqual(left.pem, right.pem) }
}

/// Owns a GnuTLS private key.
final class GnuTLSPrivateKey {
    let key: gnutls_x509_privkey_t

    private init?() {
        var made: gnutls_x509_privkey_t?
        guard gnutls_x509_privkey_init(&made) == GNUTLS_E_SUCCESS, let made else { return nil }
        key = made
    }

    deinit { gnutls_x509_privkey_deinit(key) }

    convenience init?(pem: [UInt8]) {
        self.init()
        let result = GnuTLSBytes.withDatum(pem) { gnutls_x509_privkey_import2(key, $0, GNUTLS_X509_FMT_PEM, nil, 0) }
        guard result == GNUTLS_E_SUCCESS else { return nil }
    }

    static func generate() -> GnuTLSPrivateKey? {
        guard let made = GnuTLSPrivateKey() else { return nil }
        // The highest bit tells the library that this is the number of a curve and not a size in bits.
        let curve = 1 << 31 | UInt32(GNUTLS_ECC_CURVE_SECP256R1.rawValue)
        let result = gnutls_x509_privkey_generate(made.key, GNUTLS_PK_ECDSA, curve, 0)
        return result == GNUTLS_E_SUCCESS ? made : nil
    }

    var pem: [UInt8]? {
        GnuTLSBytes.takeDatum {
            gnutls_x509_privkey_export2_pkcs8(key, GNUTLS_X509_FMT_PEM, nil, UInt32(GNUTLS_PKCS_PLAIN.rawValue), $0)
        }
    }

    /// The public key; nil unless the curve is P-256.
    var coordinates: (x: [UInt8], y: [UInt8])? {
        var curve = GNUTLS_ECC_CURVE_INVALID
        var parts = [gnutls_datum_t(), gnutls_datum_t(), gnutls_datum_t()]
        let result = parts.withUnsafeMutableBufferPointer { parts -> CInt in
            guard let first = parts.baseAddress else { return -1 }
            return gnutls_x509_privkey_export_ecc_raw(key, &curve, first, first + 1, first + 2)
        }
        guard result == GNUTLS_E_SUCCESS else { return nil }
        defer { for part in parts { apus_gnutls_release(part) } }
        guard curve == GNUTLS_ECC_CURVE_SECP256R1 else { return nil }
        let bytes = parts.map { Array(UnsafeBufferPointer(start: $0.data, count: Int($0.size))) }
        return (bytes[0], bytes[1])
    }

    /// A DER-encoded signature.
    func signature(of message: [UInt8]) -> [UInt8]? {
        var made: gnutls_privkey_t?
        guard gnutls_privkey_init(&made) == GNUTLS_E_SUCCESS, let signer = made else { return nil }
        defer { gnutls_privkey_deinit(signer) }
        guard gnutls_privkey_import_x509(signer, key, 0) == GNUTLS_E_SUCCESS else { return nil }
        let flags = UInt32(GNUTLS_PRIVKEY_FLAG_REPRODUCIBLE.rawValue)
        return GnuTLSBytes.takeDatum { signature in
            GnuTLSBytes.withDatum(message) {
                gnutls_privkey_sign_data2(signer, GNUTLS_SIGN_ECDSA_SHA256, flags, $0, signature)
            }
        }
    }
}

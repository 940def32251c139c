import CGnuTLS

/// A P-256 private key for certificates and signed requests; never logged.
package struct P256SigningKey: Sendable, Equatable {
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
    package static func generate() -> P256SigningKey? {
        guard let key = GnuTLSPrivateKey.generate(), let pem = key.pem else { return nil }
        return P256SigningKey(key, pem: pem)
    }

    private init?(_ key: GnuTLSPrivateKey, pem: [UInt8]) {
        guard let (x, y) = key.publicKeyCoordinates, let x = Self.paddedToCoordinateSize(x),
            let y = Self.paddedToCoordinateSize(y)
        else { return nil }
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
        guard GnuTLSDatumBridge.withDatum(signed, { gnutls_decode_rs_value($0, &r, &s) }) == GNUTLS_E_SUCCESS else {
            return nil
        }
        let halves = [r, s].map { Array(UnsafeBufferPointer(start: $0.data, count: Int($0.size))) }
        apus_gnutls_release(r)
        apus_gnutls_release(s)
        guard let first = Self.paddedToCoordinateSize(halves[0]), let second = Self.paddedToCoordinateSize(halves[1])
        else { return nil }
        return first + second
    }

    /// Left-pads a big-endian integer to the 32 bytes of a P-256 coordinate; nil if it is too large.
    private static func paddedToCoordinateSize(_ number: [UInt8]) -> [UInt8]? {
        let digits = number.drop { $0 == 0 }
        guard digits.count <= coordinateSize else { return nil }
        return [UInt8](repeating: 0, count: coordinateSize - digits.count) + digits
    }

    /// Compares in constant time.
    package static func == (left: P256SigningKey, right: P256SigningKey) -> Bool {
        constantTimeEqual(left.pem, right.pem)
    }
}

/// Owns a GnuTLS private key.
final class GnuTLSPrivateKey {
    let key: gnutls_x509_privkey_t

    private init?() {
        var handle: gnutls_x509_privkey_t?
        guard gnutls_x509_privkey_init(&handle) == GNUTLS_E_SUCCESS, let handle else { return nil }
        key = handle
    }

    deinit { gnutls_x509_privkey_deinit(key) }

    convenience init?(pem: [UInt8]) {
        self.init()
        let result = GnuTLSDatumBridge.withDatum(pem) {
            gnutls_x509_privkey_import2(key, $0, GNUTLS_X509_FMT_PEM, nil, 0)
        }
        guard result == GNUTLS_E_SUCCESS else { return nil }
    }

    static func generate() -> GnuTLSPrivateKey? {
        guard let generated = GnuTLSPrivateKey() else { return nil }
        // Bit 31 tells GnuTLS that the value is a curve ID rather than a key size in bits.
        let curve = 1 << 31 | UInt32(GNUTLS_ECC_CURVE_SECP256R1.rawValue)
        let result = gnutls_x509_privkey_generate(generated.key, GNUTLS_PK_ECDSA, curve, 0)
        return result == GNUTLS_E_SUCCESS ? generated : nil
    }

    var pem: [UInt8]? {
        GnuTLSDatumBridge.copyAndFreeDatum {
            gnutls_x509_privkey_export2_pkcs8(key, GNUTLS_X509_FMT_PEM, nil, UInt32(GNUTLS_PKCS_PLAIN.rawValue), $0)
        }
    }

    /// The curve point of the public key; nil unless the curve is P-256.
    var publicKeyCoordinates: (x: [UInt8], y: [UInt8])? {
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

    /// Signs `message` and returns the DER-encoded signature; nil if signing fails.
    func signature(of message: [UInt8]) -> [UInt8]? {
        var handle: gnutls_privkey_t?
        guard gnutls_privkey_init(&handle) == GNUTLS_E_SUCCESS, let signer = handle else { return nil }
        defer { gnutls_privkey_deinit(signer) }
        guard gnutls_privkey_import_x509(signer, key, 0) == GNUTLS_E_SUCCESS else { return nil }
        let flags = UInt32(GNUTLS_PRIVKEY_FLAG_REPRODUCIBLE.rawValue)
        return GnuTLSDatumBridge.copyAndFreeDatum { signature in
            GnuTLSDatumBridge.withDatum(message) {
                gnutls_privkey_sign_data2(signer, GNUTLS_SIGN_ECDSA_SHA256, flags, $0, signature)
            }
        }
    }
}

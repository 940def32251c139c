import CGnuTLS

/// Generates self-signed certificates.
package enum SelfSignedCertificate {
    /// Creates a certificate for DNS names and IP addresses.
    ///
    /// - Parameters:
    ///   - names: At least one name.
    ///   - key: The certificate's key, which also signs it.
    ///   - validity: The validity period in Unix seconds.
    ///   - challengeDigest: The key authorization hash for TLS-ALPN-01 (RFC 8737, 3); otherwise nil.
    /// - Returns: PEM; nil if GnuTLS fails.
    package static func makePEM(
        names: [X509SubjectAltName],
        key: P256SigningKey,
        validity: ClosedRange<Int>,
        challengeDigest: [UInt8]? = nil
    ) -> [UInt8]? {
        var handle: gnutls_x509_crt_t?
        guard let key = GnuTLSPrivateKey(pem: key.pem), gnutls_x509_crt_init(&handle) == GNUTLS_E_SUCCESS,
            let certificate = handle
        else { return nil }
        defer { gnutls_x509_crt_deinit(certificate) }
        let commonName = "certificate pending"
        let serial = [UInt8](SHA256.hash(Array(names.map(\.bytes).joined(separator: [32]))).prefix(8)).map {
            $0 & 0x7F | 1
        }
        var results = [
            gnutls_x509_crt_set_version(certificate, 3),
            gnutls_x509_crt_set_key(certificate, key.key),
            gnutls_x509_crt_set_serial(certificate, serial, serial.count),
            gnutls_x509_crt_set_activation_time(certificate, validity.lowerBound),
            gnutls_x509_crt_set_expiration_time(certificate, validity.upperBound),
            // Set the subject's common name (OID 2.5.4.3).
            gnutls_x509_crt_set_dn_by_oid(certificate, "2.5.4.3", 0, commonName, UInt32(commonName.utf8.count)),
        ]
        for name in names {
            results.append(
                gnutls_x509_crt_set_subject_alt_name(
                    certificate,
                    name.gnuTLSNameType,
                    name.bytes,
                    UInt32(name.bytes.count),
                    UInt32(GNUTLS_FSAN_APPEND)
                )
            )
        }
        if let challengeDigest {
            // The critical acmeIdentifier extension, which holds an OCTET STRING.
            let value = [4, UInt8(truncatingIfNeeded: challengeDigest.count)] + challengeDigest
            let identifier = "1.3.6.1.5.5.7.1.31"
            results.append(gnutls_x509_crt_set_extension_by_oid(certificate, identifier, value, value.count, 1))
        }
        results.append(gnutls_x509_crt_sign2(certificate, certificate, key.key, GNUTLS_DIG_SHA256, 0))
        guard results.allSatisfy({ $0 == GNUTLS_E_SUCCESS }) else { return nil }
        return GnuTLSDatumBridge.copyAndFreeDatum { gnutls_x509_crt_export2(certificate, GNUTLS_X509_FMT_PEM, $0) }
    }
}

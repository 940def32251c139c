import CGnuTLS

/// Creates certificate signing requests (PKCS #10).
package enum CertificateSigningRequest {
    /// A request for DNS names and IP addresses, signed by the key that the certificate will be for.
    ///
    /// - Returns: DER; nil when the library fails, or without a name.
    package static func makeDER(names: [X509SubjectAltName], key: P256SigningKey) -> [UInt8]? {
        var handle: gnutls_x509_crq_t?
        guard !names.isEmpty, let key = GnuTLSPrivateKey(pem: key.pem),
            gnutls_x509_crq_init(&handle) == GNUTLS_E_SUCCESS,
            let request = handle
        else { return nil }
        defer { gnutls_x509_crq_deinit(request) }
        guard gnutls_x509_crq_set_version(request, 1) == GNUTLS_E_SUCCESS,
            gnutls_x509_crq_set_key(request, key.key) == GNUTLS_E_SUCCESS
        else { return nil }
        for name in names {
            let result = gnutls_x509_crq_set_subject_alt_name(
                request,
                name.gnuTLSNameType,
                name.bytes,
                UInt32(name.bytes.count),
                UInt32(GNUTLS_FSAN_APPEND)
            )
            guard result == GNUTLS_E_SUCCESS else { return nil }
        }
        guard gnutls_x509_crq_sign2(request, key.key, GNUTLS_DIG_SHA256, 0) == GNUTLS_E_SUCCESS else { return nil }
        return GnuTLSDatumBridge.copyAndFreeDatum { gnutls_x509_crq_export2(request, GNUTLS_X509_FMT_DER, $0) }
    }
}

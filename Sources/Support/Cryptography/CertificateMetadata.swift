import CGnuTLS

/// The X.509 certificate fields that Apus uses.
package struct CertificateMetadata: Sendable, Equatable {
    /// The subject alternative names: DNS names and IP addresses.
    package var subjectAltNames: [X509SubjectAltName] = []
    /// The start of validity, in Unix seconds.
    package var notBefore: Int
    /// The end of validity, in Unix seconds.
    package var notAfter: Int
    /// The issuer's distinguished name, such as `CN=E7,O=Let's Encrypt,C=US`.
    package var issuer: String
    /// The authority key identifier; empty if absent.
    package var authorityKeyID: [UInt8]
    /// The serial number, including any leading zero byte.
    package var serialNumber: [UInt8]

    /// Parses the first certificate of a PEM chain; nil if there is none or it does not match `key`.
    package init?(pem: [UInt8], key: P256SigningKey) {
        var handle: gnutls_x509_crt_t?
        guard let key = GnuTLSPrivateKey(pem: key.pem), gnutls_x509_crt_init(&handle) == GNUTLS_E_SUCCESS,
            let certificate = handle
        else { return nil }
        defer { gnutls_x509_crt_deinit(certificate) }
        guard
            GnuTLSDatumBridge.withDatum(pem, { gnutls_x509_crt_import(certificate, $0, GNUTLS_X509_FMT_PEM) })
                == GNUTLS_E_SUCCESS,
            let keyID = Self.readKeyID({ gnutls_x509_crt_get_key_id(certificate, 0, $0, $1) }),
            keyID == Self.readKeyID({ gnutls_x509_privkey_get_key_id(key.key, 0, $0, $1) })
        else { return nil }
        notBefore = gnutls_x509_crt_get_activation_time(certificate)
        notAfter = gnutls_x509_crt_get_expiration_time(certificate)
        issuer = String(
            decoding: GnuTLSDatumBridge.copyAndFreeDatum { gnutls_x509_crt_get_issuer_dn3(certificate, $0, 0) } ?? [],
            as: UTF8.self
        )
        authorityKeyID =
            GnuTLSDatumBridge.readOutputBuffer { gnutls_x509_crt_get_authority_key_id(certificate, $0, $1, nil) } ?? []
        serialNumber = GnuTLSDatumBridge.readOutputBuffer { gnutls_x509_crt_get_serial(certificate, $0, $1) } ?? []
        // GnuTLS returns one subject alternative name per index, and an error after the last one.
        for index in UInt32(0)..<1_000 {
            var kind: CInt = 0
            let name = GnuTLSDatumBridge.readOutputBuffer { buffer, size in
                kind = gnutls_x509_crt_get_subject_alt_name(certificate, index, buffer, size, nil)
                return kind
            }
            guard let name else { break }
            switch kind {
            case CInt(GNUTLS_SAN_DNSNAME.rawValue): subjectAltNames.append(.host(String(decoding: name, as: UTF8.self)))
            case CInt(GNUTLS_SAN_IPADDRESS.rawValue): subjectAltNames.append(.address(name))
            default: break
            }
        }
    }

    /// The issuer's common name of the last certificate in a PEM chain, if any.
    package static func chainRootIssuerName(of pem: [UInt8]) -> String? {
        let mark = "-----BEGIN CERTIFICATE-----"
        var handle: gnutls_x509_crt_t?
        guard let last = String(decoding: pem, as: UTF8.self).split(separator: mark).last,
            gnutls_x509_crt_init(&handle) == GNUTLS_E_SUCCESS, let certificate = handle
        else { return nil }
        defer { gnutls_x509_crt_deinit(certificate) }
        let text = Array("\(mark)\(last)".utf8)
        guard
            GnuTLSDatumBridge.withDatum(text, { gnutls_x509_crt_import(certificate, $0, GNUTLS_X509_FMT_PEM) })
                == GNUTLS_E_SUCCESS
        else { return nil }
        return GnuTLSDatumBridge.readOutputBuffer {
            gnutls_x509_crt_get_issuer_dn_by_oid(certificate, "2.5.4.3", 0, 0, $0, $1)
        }
        .map { String(decoding: $0, as: UTF8.self) }
    }

    private static func readKeyID(_ read: (UnsafeMutablePointer<UInt8>?, UnsafeMutablePointer<Int>) -> CInt) -> [UInt8]?
    {
        GnuTLSDatumBridge.readOutputBuffer { buffer, size in read(buffer?.assumingMemoryBound(to: UInt8.self), size) }
    }
}

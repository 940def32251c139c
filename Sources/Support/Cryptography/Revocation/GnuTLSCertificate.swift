import CGnuTLS

/// An X.509 certificate parsed by GnuTLS.
final class GnuTLSCertificate {
    let certificate: gnutls_x509_crt_t
    let der: [UInt8]
    /// The issuer's name in DER.
    let issuerDER: [UInt8]
    let serialNumber: [UInt8]
    /// The subject's distinguished name in DER.
    let subjectDER: [UInt8]

    init?(der: [UInt8]) {
        var handle: gnutls_x509_crt_t?
        guard gnutls_x509_crt_init(&handle) == GNUTLS_E_SUCCESS, let certificate = handle else { return nil }
        let result = GnuTLSDatumBridge.withDatum(der) { gnutls_x509_crt_import(certificate, $0, GNUTLS_X509_FMT_DER) }
        // Do not read the certificate after a failed import: GnuTLS leaves its names pointing to freed memory.
        guard result == GNUTLS_E_SUCCESS else {
            gnutls_x509_crt_deinit(certificate)
            return nil
        }
        self.certificate = certificate
        self.der = der
        self.issuerDER = GnuTLSDatumBridge.copyAndFreeDatum { gnutls_x509_crt_get_raw_issuer_dn(certificate, $0) } ?? []
        self.serialNumber = GnuTLSDatumBridge.readOutputBuffer { gnutls_x509_crt_get_serial(certificate, $0, $1) } ?? []
        self.subjectDER = GnuTLSDatumBridge.copyAndFreeDatum { gnutls_x509_crt_get_raw_dn(certificate, $0) } ?? []
    }

    deinit { gnutls_x509_crt_deinit(self.certificate) }

    /// The certificate's subject name, such as `CN=Clients,O=Example`.
    var subjectName: String {
        String(
            decoding: GnuTLSDatumBridge.copyAndFreeDatum { gnutls_x509_crt_get_dn3(self.certificate, $0, 0) } ?? [],
            as: UTF8.self
        )
    }

    /// The hash of the certificate's public key.
    var publicKeyHash: [UInt8] {
        GnuTLSDatumBridge.readOutputBuffer { buffer, size in
            let bytes = buffer?.assumingMemoryBound(to: UInt8.self)
            return gnutls_x509_crt_get_key_id(self.certificate, GNUTLS_KEYID_USE_SHA256.rawValue, bytes, size)
        } ?? []
    }

    /// The subject key identifier, if present.
    var subjectKeyID: [UInt8]? {
        GnuTLSDatumBridge.readOutputBuffer { gnutls_x509_crt_get_subject_key_id(self.certificate, $0, $1, nil) }
    }

    /// The authority key identifier, if present.
    var authorityKeyID: [UInt8]? {
        GnuTLSDatumBridge.readOutputBuffer { gnutls_x509_crt_get_authority_key_id(self.certificate, $0, $1, nil) }
    }

    /// Whether the certificate is self-issued.
    var isRoot: Bool { self.subjectDER == self.issuerDER }

    var isCA: Bool { gnutls_x509_crt_get_ca_status(self.certificate, nil) > 0 }

    /// Whether the key usage allows signing CRLs.
    var canSignCRLs: Bool {
        var (usage, isCritical): (UInt32, UInt32) = (0, 0)
        let result = gnutls_x509_crt_get_key_usage(self.certificate, &usage, &isCritical)
        return result < 0 || usage & UInt32(GNUTLS_KEY_CRL_SIGN) != 0
    }

    /// The DER names of the CRL distribution points that cover all revocation reasons (RFC 5280 section 4.2.1.13).
    var distributionPoints: [[UInt8]] {
        var isCritical: UInt32 = 0
        let value = GnuTLSDatumBridge.copyAndFreeDatum {
            gnutls_x509_crt_get_extension_by_oid2(self.certificate, "2.5.29.31", 0, $0, &isCritical)
        }
        var distributionPoints = DERReader(DERReader((value ?? [])[...]).peek(tag: 0x30) ?? [])
        var names: [[UInt8]] = []
        while var point = distributionPoints.readValue(tag: 0x30).map({ DERReader($0) }) {
            let name = point.readValue(tag: 0xA0)
            guard point.readValue(tag: 0x81) == nil else { continue }
            var others = DERReader(point.readValue(tag: 0xA2) ?? [])
            var isOwn = others.remainingBytes.isEmpty
            while let other = others.readAnyValue() { isOwn = isOwn || other.content == self.issuerDER[...] }
            if isOwn, let name { names += CRLScope.names(ofDistributionPoint: name) }
        }
        return names
    }

    /// Whether this certificate was signed with the key of `ca`.
    func isSigned(by ca: GnuTLSCertificate) -> Bool {
        let algorithm = gnutls_x509_crt_get_signature_algorithm(self.certificate)
        guard let signed = X509SignedData(self.der[...]) else { return false }
        // Allow SHA-1 here, since the TLS library has already enforced its signature algorithm policy.
        return ca.verifiesSignature(
            of: signed,
            algorithm: algorithm,
            flags: GNUTLS_VERIFY_ALLOW_SIGN_WITH_SHA1.rawValue
        )
    }

    /// Verifies a signature with this certificate's key.
    func verifiesSignature(of signedData: X509SignedData, algorithm: CInt, flags: UInt32 = 0) -> Bool {
        var handle: gnutls_pubkey_t?
        guard algorithm > 0, gnutls_pubkey_init(&handle) == GNUTLS_E_SUCCESS, let key = handle else { return false }
        defer { gnutls_pubkey_deinit(key) }
        guard gnutls_pubkey_import_x509(key, self.certificate, 0) == GNUTLS_E_SUCCESS else { return false }
        let scheme = gnutls_sign_algorithm_t(rawValue: UInt32(algorithm))
        return GnuTLSDatumBridge.withDatum(signedData.content) { content in
            GnuTLSDatumBridge.withDatum(signedData.signature) { signature in
                gnutls_pubkey_verify_data2(key, scheme, flags, content, signature) >= 0
            }
        }
    }
}

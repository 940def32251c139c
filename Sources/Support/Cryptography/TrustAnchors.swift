import CGnuTLS

/// Verifies certificate chains against trusted certificates that need not be root CAs.
///
/// NIOSSL alone trusts an intermediate CA only if it also has the root.
package final class TrustAnchors: @unchecked Sendable {
    /// The required extended key usage, by OID (RFC 5280 section 4.2.1.12).
    package enum Purpose: String {
        case client = "1.3.6.1.5.5.7.3.2"
        case server = "1.3.6.1.5.5.7.3.1"
    }

    // The GnuTLS list of trusted certificates; read-only after initialization, so threads may share it.
    private let trustList: gnutls_x509_trust_list_t
    private let maxIntermediateCAs: Int?

    /// Creates a verifier that trusts these DER certificates, or returns nil if NIOSSL's own verification is enough.
    ///
    /// NIOSSL is enough if the set includes each certificate's issuer and there is no `maxIntermediateCAs` limit. Set
    /// `forcesCreation` for connections that NIOSSL does not verify.
    package init?(_ certificates: [[UInt8]], forcesCreation: Bool = false, maxIntermediateCAs: Int? = nil) {
        let known = certificates.compactMap { GnuTLSCertificate(der: $0) }
        let names = Set(known.map(\.subjectDER))
        var handle: gnutls_x509_trust_list_t?
        guard forcesCreation || maxIntermediateCAs != nil || known.contains(where: { !names.contains($0.issuerDER) }),
            gnutls_x509_trust_list_init(&handle, 0) == GNUTLS_E_SUCCESS, let list = handle
        else { return nil }
        (self.trustList, self.maxIntermediateCAs) = (list, maxIntermediateCAs)
        for certificate in known {
            _ = GnuTLSDatumBridge.withDatum(certificate.der) {
                gnutls_x509_trust_list_add_trust_mem(list, $0, nil, GNUTLS_X509_FMT_DER, 0, 0)
            }
        }
    }

    deinit { gnutls_x509_trust_list_deinit(self.trustList, 1) }

    /// Whether the leaf of a DER chain is currently valid and chains to one of the anchors.
    package func verify(_ chain: [[UInt8]], for purpose: Purpose) -> Bool {
        let presentedChain = chain.compactMap { GnuTLSCertificate(der: $0) }
        guard !presentedChain.isEmpty, presentedChain.count == chain.count else { return false }
        let certificates =
            self.maxIntermediateCAs.map { Self.certificationPath(in: presentedChain, maxIntermediateCAs: $0) }
            ?? presentedChain
        var pointers = certificates.map { Optional($0.certificate) }
        var identifier = Array(purpose.rawValue.utf8) + [0]
        var status: UInt32 = 0
        let result = identifier.withUnsafeMutableBufferPointer { identifier in
            var wanted = gnutls_typed_vdata_st(
                type: GNUTLS_DT_KEY_PURPOSE_OID,
                data: identifier.baseAddress,
                size: 0
            )
            return gnutls_x509_trust_list_verify_crt2(
                self.trustList,
                &pointers,
                UInt32(pointers.count),
                &wanted,
                1,
                0,
                &status,
                nil
            )
        }
        return withExtendedLifetime(certificates) { result >= 0 && status == 0 }
    }

    /// Returns the leaf certificate and up to `maxIntermediateCAs` issuers in chain order, however the peer ordered
    /// them.
    private static func certificationPath(in presentedChain: [GnuTLSCertificate], maxIntermediateCAs: Int)
        -> [GnuTLSCertificate]
    {
        var (path, rest) = (Array(presentedChain.prefix(1)), presentedChain.dropFirst())
        while path.count <= maxIntermediateCAs,
            let next = rest.firstIndex(where: { $0.subjectDER == path.last?.issuerDER })
        {
            path.append(rest.remove(at: next))
        }
        return path
    }
}

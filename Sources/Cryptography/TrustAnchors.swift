import CGnuTLS

/// Certificates that are trusted directly, whoever issued them.
///
/// The TLS library trusts an intermediate CA only if it also has the root.
package final class TrustAnchors: @unchecked Sendable {
    /// The required extended key usage, by OID (RFC 5280 section 4.2.1.12).
    package enum Purpose: String {
        case client = "1.3.6.1.5.5.7.3.2"
        case server = "1.3.6.1.5.5.7.3.1"
    }

    // Read-only after initialization, so threads may share it.
    private let trustList: gnutls_x509_trust_list_t
    private let depth: Int?

    /// Creates the trust anchors; nil if the TLS library can verify alone, because every DER certificate chains to a
    /// root in the set.
    ///
    /// `isNeeded` forces creation, for connections that the TLS library does not verify. `depth` limits the number of
    /// intermediate CAs, which the TLS library cannot do.
    package init?(_ certificates: [[UInt8]], isNeeded: Bool = false, depth: Int? = nil) {
        let known = certificates.compactMap { GnuTLSCertificate(der: $0) }
        let names = Set(known.map(\.subject))
        var made: gnutls_x509_trust_list_t?
        guard isNeeded || depth != nil || known.contains(where: { !names.contains($0.issuer) }),
            gnutls_x509_trust_list_init(&made, 0) == GNUTLS_E_SUCCESS, let list = made
        else { return nil }
        (self.trustList, self.depth) = (list, depth)
        for certificate in known {
            _ = GnuTLSBytes.withDatum(certificate.der) {
                gnutls_x509_trust_list_add_trust_mem(list, $0, nil, GNUTLS_X509_FMT_DER, 0, 0)
            }
        }
    }

    deinit { gnutls_x509_trust_list_deinit(self.trustList, 1) }

    /// Whether the leaf of a DER chain is currently valid and chains to one of the anchors.
    package func verify(_ chain: [[UInt8]], for purpose: Purpose) -> Bool {
        let shown = chain.compactMap { GnuTLSCertificate(der: $0) }
        guard !shown.isEmpty, shown.count == chain.count else { return false }
        let certificates = self.depth.map { Self.certificationPath(in: shown, depth: $0) } ?? shown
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

    /// The leaf and up to `depth` of its issuers, whatever order they were presented in.
    private static func certificationPath(in shown: [GnuTLSCertificate], depth: Int) -> [GnuTLSCertificate] {
        var (path, rest) = (Array(shown.prefix(1)), shown.dropFirst())
        while path.count <= depth, let next = rest.firstIndex(where: { $0.subject == path.last?.issuer }) {
            path.append(rest.remove(at: next))
        }
        return path
    }
}

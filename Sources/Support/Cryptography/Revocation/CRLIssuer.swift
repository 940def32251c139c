/// A CA and the revocation state from its CRLs.
struct CRLIssuer: Sendable {
    /// The CA's subject name, such as `CN=Clients,O=Example`.
    let name: String
    /// One of the CA's certificates, in DER.
    private let certificateDER: [UInt8]
    /// The subject key identifiers of the CA's certificates.
    private let subjectKeyIDs: [[UInt8]]
    private var revokedSerials: Set<[UInt8]> = []
    /// The CRL expiry time in Unix seconds for each covered subset of the CA's certificates.
    private var crlExpiryByCertificateSubset: [CRLScope.Partition: Int] = [:]
    private var hasDistributionPoints = false
    /// The `thisUpdate` of the newest CRL, in Unix seconds.
    let thisUpdate: Int
    let hasCRLs: Bool
    /// Why some of the CA's CRLs may not list all of its revocations, as with a delta CRL.
    private(set) var partialCRLCoverageReasons: [CRLStore.IncompleteReason] = []
    /// The Unix time until which the parent CAs' CRLs show this CA's own certificate as not revoked.
    var caCertificateNotRevokedUntil = Int.min

    init(_ certificates: [GnuTLSCertificate], lists: [CRL]) {
        self.name = certificates.first?.subjectName ?? ""
        self.certificateDER = certificates.first?.der ?? []
        self.subjectKeyIDs = certificates.compactMap(\.subjectKeyID)
        self.hasCRLs = !lists.isEmpty
        self.thisUpdate = lists.map(\.thisUpdate).max() ?? 0
        // Merge CRLs of the same scope oldest first, since a later delta CRL can undo a revocation.
        for lists in Dictionary(grouping: lists, by: \.issuingDistributionPointDER).values {
            var revokedSerials: Set<[UInt8]> = []
            for list in lists.sorted(by: { $0.isOlder(than: $1) }) {
                revokedSerials =
                    revokedSerials.isEmpty
                    ? list.entries.revokedSerials : revokedSerials.union(list.entries.revokedSerials)
                if list.partialCoverageReason == .delta {
                    revokedSerials.subtract(list.entries.serialsReleasedFromHold)
                } else {
                    revokedSerials.formUnion(list.entries.serialsReleasedFromHold)
                }
            }
            self.revokedSerials =
                self.revokedSerials.isEmpty ? revokedSerials : self.revokedSerials.union(revokedSerials)
        }
        for list in lists {
            let end = lists.filter { $0.isDelta(of: list) }.map(\.nextUpdate).reduce(list.nextUpdate, max)
            for part in list.coveredCertificateSubsets {
                self.crlExpiryByCertificateSubset[part] = max(end, self.crlExpiryByCertificateSubset[part] ?? end)
                self.hasDistributionPoints = self.hasDistributionPoints || !part.distributionPoint.isEmpty
            }
            if let limit = list.partialCoverageReason, !self.partialCRLCoverageReasons.contains(limit) {
                self.partialCRLCoverageReasons.append(limit)
            }
        }
    }

    func hasIssued(_ certificate: GnuTLSCertificate) -> Bool {
        if let name = certificate.authorityKeyID, !self.subjectKeyIDs.isEmpty {
            return self.subjectKeyIDs.contains(name)
        }
        // Without key identifiers to compare, identify the issuer by verifying the certificate's signature, which is slower.
        return GnuTLSCertificate(der: self.certificateDER).map { certificate.isSigned(by: $0) } ?? false
    }

    /// Returns the Unix time until which the CRLs show a certificate as not revoked; `.min` if it is revoked or no CRL
    /// covers it.
    func notRevokedUntil(for certificate: GnuTLSCertificate) -> Int {
        guard !self.revokedSerials.contains(certificate.serialNumber) else { return .min }
        let isForCAs = certificate.isCA
        let points = self.hasDistributionPoints ? certificate.distributionPoints : []
        return ([[]] + points).compactMap {
            self.crlExpiryByCertificateSubset[.init(isForCAs: isForCAs, distributionPoint: $0)]
        }
        .max()
            ?? .min
    }

    /// Returns when the CRLs that cover all of this issuer's certificates of one type expire; nil if there are none.
    ///
    /// `forCACertificates` selects intermediate CA certificates instead of end-entity certificates.
    func crlCoverageExpiry(forCACertificates: Bool) -> Int? {
        let expiryByPartition = self.crlExpiryByCertificateSubset.filter { $0.key.isForCAs == forCACertificates }
        let all = expiryByPartition[.init(isForCAs: forCACertificates)]
        return expiryByPartition.values.map { max($0, all ?? .min) }.min()
    }
}

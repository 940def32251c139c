/// A CA and the revocation state from its CRLs.
struct CRLIssuer: Sendable {
    /// The CA's subject name, such as `CN=Clients,O=Example`.
    let name: String
    /// One of the CA's certificates, in DER.
    private let certificate: [UInt8]
    /// The subject key identifiers of the CA's certificates.
    private let subjectKeyIDs: [[UInt8]]
    private var revokedSerials: Set<[UInt8]> = []
    /// The CRL expiry time in Unix seconds for each covered subset of the CA's certificates.
    private var expiryByPartition: [CRLScope.Partition: Int] = [:]
    private var hasDistributionPoints = false
    /// The `thisUpdate` of the newest CRL, in Unix seconds.
    let thisUpdate: Int
    let hasCRLs: Bool
    /// The reasons why some CRLs are incomplete.
    private(set) var incompleteReasons: [CRLStore.IncompleteReason] = []
    /// The Unix time until which the parent CAs' CRLs show this CA's own certificate as not revoked.
    var chainValidUntil = Int.min

    init(_ certificates: [GnuTLSCertificate], lists: [CRL]) {
        self.name = certificates.first?.subjectName ?? ""
        self.certificate = certificates.first?.der ?? []
        self.subjectKeyIDs = certificates.compactMap(\.subjectKeyID)
        self.hasCRLs = !lists.isEmpty
        self.thisUpdate = lists.map(\.thisUpdate).max() ?? 0
        // CRLs with the same scope are combined, but a delta CRL can remove an entry.
        for lists in Dictionary(grouping: lists, by: \.issuingDistributionPointDER).values {
            var revokedSerials: Set<[UInt8]> = []
            for list in lists.sorted(by: { $0.isOlder(than: $1) }) {
                revokedSerials =
                    revokedSerials.isEmpty
                    ? list.entries.revokedSerials : revokedSerials.union(list.entries.revokedSerials)
                if list.incompleteReason == .delta {
                    revokedSerials.subtract(list.entries.serialsReleasedFromHold)
                } else {
                    revokedSerials.formUnion(list.entries.serialsReleasedFromHold)
                }
            }
            self.revokedSerials =
                self.revokedSerials.isEmpty ? revokedSerials : self.revokedSerials.union(revokedSerials)
        }
        for list in lists {
            let end = lists.filter { $0.isDelta(list) }.map(\.nextUpdate).reduce(list.nextUpdate, max)
            for part in list.coveredPartitions {
                self.expiryByPartition[part] = max(end, self.expiryByPartition[part] ?? end)
                self.hasDistributionPoints = self.hasDistributionPoints || !part.distributionPoint.isEmpty
            }
            if let limit = list.incompleteReason, !self.incompleteReasons.contains(limit) {
                self.incompleteReasons.append(limit)
            }
        }
    }

    func hasIssued(_ certificate: GnuTLSCertificate) -> Bool {
        if let name = certificate.authorityKeyID, !self.subjectKeyIDs.isEmpty {
            return self.subjectKeyIDs.contains(name)
        }
        // Verify the signature only as a last resort, since it is the slowest step.
        return GnuTLSCertificate(der: self.certificate).map { certificate.isSigned(by: $0) } ?? false
    }

    /// Returns the Unix time until which the CRLs show a certificate as not revoked; `.min` if it is revoked or no CRL
    /// covers it.
    func validUntil(of certificate: GnuTLSCertificate) -> Int {
        guard !self.revokedSerials.contains(certificate.serial) else { return .min }
        let isForCAs = certificate.isCA
        let points = self.hasDistributionPoints ? certificate.distributionPoints : []
        return ([[]] + points).compactMap { self.expiryByPartition[.init(isForCAs: isForCAs, distributionPoint: $0)] }
            .max()
            ?? .min
    }

    /// Returns the expiry time of the CRLs that cover all CA, or all end-entity, certificates; nil if there are none.
    func validUntil(forCAs: Bool) -> Int? {
        let expiryByPartition = self.expiryByPartition.filter { $0.key.isForCAs == forCAs }
        let all = expiryByPartition[.init(isForCAs: forCAs)]
        return expiryByPartition.values.map { max($0, all ?? .min) }.min()
    }
}

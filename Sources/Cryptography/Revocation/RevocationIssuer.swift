/// A CA and the revocation state from its CRLs.
struct CRLIssuer: Sendable {
    /// Its subject, as `CN=Clients,O=Example`.
    let name: String
    /// One of the CA's certificates, in DER.
    private let certificate: [UInt8]
    /// The subject key identifiers of the CA's certificates.
    private let keyNames: [[UInt8]]
    private var revoked: Set<[UInt8]> = []
    /// When the CRLs expire, in Unix seconds, for each partition that they cover.
    private var ends: [CRLScope.Partition: Int] = [:]
    private var hasPoints = false
    /// The `thisUpdate` of the newest CRL, in Unix seconds.
    let begin: Int
    let hasLists: Bool
    /// The reasons why some CRLs are incomplete.
    private(set) var limits: [CRLStore.Limitation] = []
    /// Until when the higher CAs' CRLs cover this CA's own certificate.
    var ownEnd = Int.min

    init(_ certificates: [GnuTLSCertificate], lists: [CRL]) {
        self.name = certificates.first?.name ?? ""
        self.certificate = certificates.first?.der ?? []
        self.keyNames = certificates.compactMap(\.keyName)
        self.hasLists = !lists.isEmpty
        self.begin = lists.map(\.begin).max() ?? 0
        // CRLs with the same scope are combined, but a delta CRL can remove an entry.
        for lists in Dictionary(grouping: lists, by: \.scopeBytes).values {
            var revoked: Set<[UInt8]> = []
            for list in lists.sorted(by: { $0.isOlder(than: $1) }) {
                revoked = revoked.isEmpty ? list.entries.revoked : revoked.union(list.entries.revoked)
                if list.limit == .changes {
                    revoked.subtract(list.entries.released)
                } else {
                    revoked.formUnion(list.entries.released)
                }
            }
            self.revoked = self.revoked.isEmpty ? revoked : self.revoked.union(revoked)
        }
        for list in lists {
            let end = lists.filter { $0.updates(list) }.map(\.end).reduce(list.end, max)
            for part in list.parts {
                self.ends[part] = max(end, self.ends[part] ?? end)
                self.hasPoints = self.hasPoints || !part.point.isEmpty
            }
            if let limit = list.limit, !self.limits.contains(limit) { self.limits.append(limit) }
        }
    }

    func hasIssued(_ certificate: GnuTLSCertificate) -> Bool {
        if let name = certificate.issuerKeyName, !self.keyNames.isEmpty { return self.keyNames.contains(name) }
        // Verify the signature only as a last resort, since it is the slowest step.
        return GnuTLSCertificate(der: self.certificate).map { certificate.isSigned(by: $0) } ?? false
    }

    /// Until when the CRLs accept a certificate from this CA; `.min` if it is revoked or no CRL covers it.
    func end(of certificate: GnuTLSCertificate) -> Int {
        guard !self.revoked.contains(certificate.serial) else { return .min }
        let isOfAuthorities = certificate.isAuthority
        let points = self.hasPoints ? certificate.points : []
        return ([[]] + points).compactMap { self.ends[.init(isOfAuthorities: isOfAuthorities, point: $0)] }.max()
            ?? .min
    }

    /// Until when all CA or all end-entity certificates are covered; nil if no CRL covers that kind.
    func end(ofAuthorities: Bool) -> Int? {
        let ends = self.ends.filter { $0.key.isOfAuthorities == ofAuthorities }
        let all = ends[.init(isOfAuthorities: ofAuthorities)]
        return ends.values.map { max($0, all ?? .min) }.min()
    }
}

/// An authority, and what its lists say of the certificates that it has issued.
struct RevocationIssuer: Sendable {
    /// Its subject, as `CN=Clients,O=Example`.
    let name: String
    /// A certificate of it in DER.
    private let certificate: [UInt8]
    /// What its certificates call its key.
    private let keyNames: [[UInt8]]
    private var revoked: Set<[UInt8]> = []
    /// Until when its lists are good, in seconds since 1970, by the part of its certificates that they tell of.
    private var ends: [RevocationScope.Part: Int] = [:]
    private var hasPoints = false
    /// Since when its newest list is good, in seconds since 1970.
    let begin: Int
    let hasLists: Bool
    /// Why some of its lists do not tell all that it has revoked.
    private(set) var limits: [RevocationLists.Limit] = []
    /// Until when its own certificate is good by the lists of the authorities above it.
    var ownEnd = Int.min

    init(_ certificates: [LibraryCertificate], lists: [RevocationList]) {
        self.name = certificates.first?.name ?? ""
        self.certificate = certificates.first?.der ?? []
        self.keyNames = certificates.compactMap(\.keyName)
        self.hasLists = !lists.isEmpty
        self.begin = lists.map(\.begin).max() ?? 0
        // Several lists of the same certificates all hold, but an entry may be taken back by a list of changes.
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

    func hasIssued(_ certificate: LibraryCertificate) -> Bool {
        if let name = certificate.issuerKeyName, !self.keyNames.isEmpty { return self.keyNames.contains(name) }
        // Checking a signature takes longer than all else here.
        return LibraryCertificate(der: self.certificate).map { certificate.isSigned(by: $0) } ?? false
    }

    /// Until when its lists let a certificate that it has issued pass; `.min` for one that is revoked, or that no list tells of.
    func end(of certificate: LibraryCertificate) -> Int {
        guard !self.revoked.contains(certificate.serial) else { return .min }
        let isOfAuthorities = certificate.isAuthority
        let points = self.hasPoints ? certificate.points : []
        return ([[]] + points).compactMap { self.ends[.init(isOfAuthorities: isOfAuthorities, point: $0)] }.max()
            ?? .min
    }

    /// Until when its lists are good for all such certificates; nil where there is none for them.
    func end(ofAuthorities: Bool) -> Int? {
        let ends = self.ends.filter { $0.key.isOfAuthorities == ofAuthorities }
        let all = ends[.init(isOfAuthorities: ofAuthorities)]
        return ends.values.map { max($0, all ?? .min) }.min()
    }
}

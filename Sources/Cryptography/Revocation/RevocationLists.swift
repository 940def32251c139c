import CGnuTLS

/// Certificates that their authorities have revoked (RFC 5280 section 5), as the authorities' lists tell.
package struct RevocationLists: Sendable {
    /// Why a file of lists cannot be used.
    package enum Fault: Error, Equatable {
        /// It holds no list, or one that cannot be read.
        case noList
        /// None of the authorities has signed the list that has this issuer.
        case stranger(String)
    }

    /// Why a list does not tell all that its authority has revoked; what it names is revoked all the same.
    package enum Limit: Sendable, Hashable {
        /// It has only what has changed since an earlier list: a delta.
        case changes
        /// It tells of the certificates of other authorities only, of all others only, or of attribute certificates only.
        case authorities, clients, attributes
        /// It tells of those only that were revoked for certain reasons.
        case reasons
        /// It tells of those only that name its distribution point.
        case points
        /// It has a critical extension that is not understood, such as `2.999.1`.
        case unknown(String)
    }

    /// An authority, as `CN=Clients,O=Example`.
    package struct Authority: Sendable {
        package let name: String
        /// Until when its lists are good, in seconds since 1970; nil where it has none that tells all.
        package let end: Int?
        /// Since when its newest list is good.
        package let begin: Int
        /// Why others of its lists do not tell all.
        package let limits: [Limit]
        /// Whether it has no list and has certified others here, whose clients get in all the same.
        package let isUnasked: Bool
    }

    /// In the order of their certificates.
    package private(set) var authorities: [Authority] = []
    /// Changes with the entries of the lists.
    package let digest: [UInt8]
    private var issuers: [RevocationIssuer]
    /// Places among the issuers, by the authority's name in DER: several may have one name.
    private var places: [[UInt8]: [Int]] = [:]
    /// What authorities have revoked for others, by these others' names.
    private var revokedByOthers: [[UInt8]: Set<[UInt8]>] = [:]

    /// Reads lists, one for each authority or several.
    ///
    /// - Parameters:
    ///   - file: Lists in PEM or in DER.
    ///   - authorities: Their certificates in DER.
    /// - Throws: ``Fault`` for a file that cannot be used.
    package init(_ file: [UInt8], of authorities: [[UInt8]]) throws(Fault) {
        // Certificates of one name and one key are the same authority's.
        var owners: [(key: [UInt8], certificates: [LibraryCertificate])] = []
        for certificate in authorities.compactMap({ LibraryCertificate(der: $0) }) {
            let key = certificate.key
            if let place = self.places[certificate.subject]?.first(where: { owners[$0].key == key }) {
                owners[place].certificates.append(certificate)
            } else {
                self.places[certificate.subject, default: []].append(owners.count)
                owners.append((key, [certificate]))
            }
        }
        var (lists, digests) = (owners.map { _ in [RevocationList]() }, [[UInt8]]())
        for bytes in try Self.lists(in: file) {
            let list = try RevocationList(bytes)
            let place = self.places[list.issuer]?.first { owners[$0].certificates.contains { list.isSigned(by: $0) } }
            guard let place else { throw .stranger(list.issuerName) }
            lists[place].append(list)
            self.revokedByOthers.merge(list.entries.ofOthers) { $0.union($1) }
            if !list.bytes.isEmpty { digests.append(SHA256.hash(owners[place].key + list.bytes)) }
        }
        self.digest = SHA256.hash(digests.sorted { $0.lexicographicallyPrecedes($1) }.flatMap(\.self))
        self.issuers = zip(owners, lists).map { RevocationIssuer($0.certificates, lists: $1) }
        self.judgeAuthorities(owners.map(\.certificates))
    }

    private static func lists(in file: [UInt8]) throws(Fault) -> [ArraySlice<UInt8>] {
        var lists: [ArraySlice<UInt8>] = []
        // DER begins with the tag of a sequence.
        if file.first == 0x30 {
            var reader = DERReader(file[...])
            while let list = reader.takeAny() { lists.append(list.whole) }
            guard reader.rest.isEmpty else { throw .noList }
        } else {
            var isList = false
            for part in file.split(separator: UInt8(ascii: "-")) {
                if isList {
                    let list = LibraryBytes.lend(part) { text in LibraryBytes.take { gnutls_base64_decode2(text, $0) } }
                    guard let list else { throw .noList }
                    lists.append(list[...])
                }
                isList = part.elementsEqual("BEGIN X509 CRL".utf8)
            }
            guard !isList else { throw .noList }
        }
        guard !lists.isEmpty else { throw .noList }
        return lists
    }

    /// Finds out until when the authorities' own certificates are good, and what is to be told of their lists.
    private mutating func judgeAuthorities(_ owners: [[LibraryCertificate]]) {
        // What is above an authority that has issued itself, or above one whose issuer is not among them, is not asked. Nor is one
        // without any list: whoever has those of clients alone wants these to count.
        let above = owners.map { certificates in
            certificates.contains(where: \.isRoot)
                ? []
                : certificates.compactMap { one in
                    self.issuer(of: one).map { ($0, self.end(of: one, from: $0, isAsked: self.issuers[$0].hasLists)) }
                }
        }
        // Authorities may have issued one another's certificates.
        var isSettled = false
        while !isSettled {
            isSettled = true
            for (place, above) in above.enumerated() {
                let end = above.map { min($1, self.issuers[$0].ownEnd) }.max() ?? .max
                guard self.issuers[place].ownEnd != end else { continue }
                self.issuers[place].ownEnd = end
                isSettled = false
            }
        }
        let certifying = Set(above.joined().map(\.0))
        self.authorities = self.issuers.enumerated().map { place, issuer in
            let isAbove = certifying.contains(place)
            return Authority(
                name: issuer.name,
                end: issuer.end(ofAuthorities: isAbove),
                begin: issuer.begin,
                // A list of clients alone is all that others need.
                limits: issuer.limits.filter { $0 != .clients || isAbove },
                isUnasked: isAbove && !issuer.hasLists
            )
        }
    }

    /// The place of the authority that has issued a certificate.
    private func issuer(of certificate: LibraryCertificate) -> Int? {
        self.places[certificate.issuer]?.first { self.issuers[$0].hasIssued(certificate) }
    }

    /// Until when the lists of the authority at a place let a certificate pass, or those of others where it is not asked.
    private func end(of certificate: LibraryCertificate, from place: Int, isAsked: Bool = true) -> Int {
        if self.revokedByOthers[certificate.issuer]?.contains(certificate.serial) == true { return .min }
        return isAsked ? self.issuers[place].end(of: certificate) : .max
    }

    /// Tells whether a verified certificate is good by these lists.
    ///
    /// - Parameters:
    ///   - certificate: DER.
    ///   - now: Seconds since 1970.
    /// - Returns: True when its issuer has a list that tells of it, is not out of its time and does not name it; and so on for each
    ///   authority above it that has lists.
    package func permit(_ certificate: [UInt8], now: Int) -> Bool {
        guard let certificate = LibraryCertificate(der: certificate), let place = self.issuer(of: certificate)
        else { return false }
        return now <= min(self.end(of: certificate, from: place), self.issuers[place].ownEnd)
    }
}

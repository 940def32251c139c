import CGnuTLS

/// Checks certificates against the CRLs of a set of CAs (RFC 5280 section 5).
package struct CRLStore: Sendable {
    /// Why a CRL file cannot be used.
    package enum LoadError: Error, Equatable {
        /// The file has no CRL, or a malformed one.
        case noList
        /// None of the CAs signed the CRL with this issuer name.
        case stranger(String)
    }

    /// Why a CRL is incomplete; the certificates that it lists still count as revoked.
    package enum Limitation: Sendable, Hashable {
        /// A delta CRL.
        case changes
        /// The CRL covers only CA, only end-entity or only attribute certificates.
        case authorities, clients, attributes
        /// The CRL covers only some revocation reasons.
        case reasons
        /// The CRL covers only certificates that name its distribution point.
        case points
        /// The CRL has an unknown critical extension, such as `2.999.1`.
        case unknown(String)
    }

    /// The CRL status of one CA, whose name has the form `CN=Clients,O=Example`.
    package struct CAStatus: Sendable {
        package let name: String
        /// When the CA's CRLs expire, in Unix seconds; nil if it has no complete CRL.
        package let end: Int?
        /// The issue time of the newest CRL.
        package let begin: Int
        /// Why some of the CA's CRLs are incomplete.
        package let limits: [Limitation]
        /// Whether this is a parent CA without a CRL, so that its intermediates' clients are still accepted.
        package let isUnasked: Bool
    }

    /// In the order of the CA certificates.
    package private(set) var authorities: [CAStatus] = []
    /// A hash of all CRL entries.
    package let digest: [UInt8]
    private var issuers: [CRLIssuer]
    /// Indices into `issuers` by DER name; several CAs may share a name.
    private var places: [[UInt8]: [Int]] = [:]
    /// Serial numbers revoked by indirect CRLs, keyed by the certificate's issuer.
    private var revokedByOthers: [[UInt8]: Set<[UInt8]>] = [:]

    /// Loads one or more CRLs per CA.
    ///
    /// - Parameters:
    ///   - file: CRLs in PEM or DER.
    ///   - authorities: The CA certificates in DER.
    /// - Throws: ``LoadError`` if the file cannot be used.
    package init(_ file: [UInt8], of authorities: [[UInt8]]) throws(LoadError) {
        // Certificates with the same name and key belong to one CA.
        var owners: [(key: [UInt8], certificates: [GnuTLSCertificate])] = []
        for certificate in authorities.compactMap({ GnuTLSCertificate(der: $0) }) {
            let key = certificate.key
            if let place = self.places[certificate.subject]?.first(where: { owners[$0].key == key }) {
                owners[place].certificates.append(certificate)
            } else {
                self.places[certificate.subject, default: []].append(owners.count)
                owners.append((key, [certificate]))
            }
        }
        var (lists, digests) = (owners.map { _ in [CRL]() }, [[UInt8]]())
        for bytes in try Self.lists(in: file) {
            let list = try CRL(bytes)
            let place = self.places[list.issuer]?.first { owners[$0].certificates.contains { list.isSigned(by: $0) } }
            guard let place else { throw .stranger(list.issuerName) }
            lists[place].append(list)
            self.revokedByOthers.merge(list.entries.ofOthers) { $0.union($1) }
            if !list.bytes.isEmpty { digests.append(SHA256.hash(owners[place].key + list.bytes)) }
        }
        self.digest = SHA256.hash(digests.sorted { $0.lexicographicallyPrecedes($1) }.flatMap(\.self))
        self.issuers = zip(owners, lists).map { CRLIssuer($0.certificates, lists: $1) }
        self.judgeAuthorities(owners.map(\.certificates))
    }

    private static func lists(in file: [UInt8]) throws(LoadError) -> [ArraySlice<UInt8>] {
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
                    let list = GnuTLSBytes.lend(part) { text in GnuTLSBytes.take { gnutls_base64_decode2(text, $0) } }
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

    /// Computes until when each CA's own certificate is valid, and each CA's status.
    private mutating func judgeAuthorities(_ owners: [[GnuTLSCertificate]]) {
        // Checking stops at a root, or at a CA whose issuer is unknown. A parent without a CRL is skipped too, so that
        // a file with only the issuing CA's CRL works.
        let above = owners.map { certificates in
            certificates.contains(where: \.isRoot)
                ? []
                : certificates.compactMap { one in
                    self.issuer(of: one).map { ($0, self.end(of: one, from: $0, isAsked: self.issuers[$0].hasLists)) }
                }
        }
        // Iterate to a fixed point, since CAs may be cross-signed.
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
            return CAStatus(
                name: issuer.name,
                end: issuer.end(ofAuthorities: isAbove),
                begin: issuer.begin,
                // An end-entity-only CRL is sufficient unless the CA is a parent.
                limits: issuer.limits.filter { $0 != .clients || isAbove },
                isUnasked: isAbove && !issuer.hasLists
            )
        }
    }

    /// The index of the CA that issued a certificate.
    private func issuer(of certificate: GnuTLSCertificate) -> Int? {
        self.places[certificate.issuer]?.first { self.issuers[$0].hasIssued(certificate) }
    }

    /// Until when the CA at an index accepts a certificate; without `checksCRLs`, only indirect CRLs apply.
    private func end(of certificate: GnuTLSCertificate, from place: Int, isAsked: Bool = true) -> Int {
        if self.revokedByOthers[certificate.issuer]?.contains(certificate.serial) == true { return .min }
        return isAsked ? self.issuers[place].end(of: certificate) : .max
    }

    /// Checks a verified certificate for revocation.
    ///
    /// - Parameters:
    ///   - certificate: The certificate in DER.
    ///   - now: The time in Unix seconds.
    /// - Returns: True if an unexpired CRL of its issuer covers it without listing it, and likewise for each higher CA
    ///   that has CRLs.
    package func permit(_ certificate: [UInt8], now: Int) -> Bool {
        guard let certificate = GnuTLSCertificate(der: certificate), let place = self.issuer(of: certificate)
        else { return false }
        return now <= min(self.end(of: certificate, from: place), self.issuers[place].ownEnd)
    }
}

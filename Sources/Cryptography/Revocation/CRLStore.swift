import CGnuTLS

/// Checks certificates against the CRLs of a set of CAs (RFC 5280 section 5).
package struct CRLStore: Sendable {
    /// Why a CRL file cannot be used.
    package enum LoadError: Error, Equatable {
        /// The file has no CRL, or a malformed one.
        case invalidCRL
        /// None of the CAs signed the CRL with this issuer name.
        case unknownIssuer(String)
    }

    /// Why a CRL is incomplete; the certificates that it lists still count as revoked.
    package enum IncompleteReason: Sendable, Hashable {
        /// A delta CRL.
        case delta
        /// The CRL covers only CA, only end-entity or only attribute certificates.
        case onlyCACerts, onlyUserCerts, onlyAttributeCerts
        /// The CRL covers only some revocation reasons.
        case onlySomeReasons
        /// The CRL covers only certificates that name its distribution point.
        case distributionPoint
        /// The CRL has an unknown critical extension, such as `2.999.1`.
        case unknown(String)
    }

    /// The CRL status of one CA, whose name has the form `CN=Clients,O=Example`.
    package struct CAStatus: Sendable {
        package let name: String
        /// When the CA's CRLs expire, in Unix seconds; nil if it has no complete CRL.
        package let nextUpdate: Int?
        /// The issue time of the newest CRL.
        package let thisUpdate: Int
        /// Why some of the CA's CRLs are incomplete.
        package let incompleteReasons: [IncompleteReason]
        /// Whether revocation checks are skipped for this parent CA because it has no CRL; its intermediates' clients
        /// are still accepted.
        package let skipsRevocationCheck: Bool
    }

    /// The CRL status of each CA, in the order of the CA certificates.
    package private(set) var caStatuses: [CAStatus] = []
    /// A hash of all CRL entries.
    package let digest: [UInt8]
    private var issuers: [CRLIssuer]
    /// Indices into `issuers` by DER name; several CAs may share a name.
    private var issuerIndices: [[UInt8]: [Int]] = [:]
    /// Serial numbers revoked by indirect CRLs, keyed by the certificate's issuer.
    private var indirectlyRevokedSerials: [[UInt8]: Set<[UInt8]>] = [:]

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
            let key = certificate.publicKeyHash
            if let index = self.issuerIndices[certificate.subject]?.first(where: { owners[$0].key == key }) {
                owners[index].certificates.append(certificate)
            } else {
                self.issuerIndices[certificate.subject, default: []].append(owners.count)
                owners.append((key, [certificate]))
            }
        }
        var (lists, digests) = (owners.map { _ in [CRL]() }, [[UInt8]]())
        for bytes in try Self.splitCRLs(in: file) {
            let list = try CRL(bytes)
            let index = self.issuerIndices[list.issuer]?.first {
                owners[$0].certificates.contains { list.isSigned(by: $0) }
            }
            guard let index else { throw .unknownIssuer(list.issuerName) }
            lists[index].append(list)
            self.indirectlyRevokedSerials.merge(list.entries.indirectEntries) { $0.union($1) }
            if !list.entryBytes.isEmpty { digests.append(SHA256.hash(owners[index].key + list.entryBytes)) }
        }
        self.digest = SHA256.hash(digests.sorted { $0.lexicographicallyPrecedes($1) }.flatMap(\.self))
        self.issuers = zip(owners, lists).map { CRLIssuer($0.certificates, lists: $1) }
        self.evaluateCAs(owners.map(\.certificates))
    }

    private static func splitCRLs(in file: [UInt8]) throws(LoadError) -> [ArraySlice<UInt8>] {
        var lists: [ArraySlice<UInt8>] = []
        // DER begins with the tag of a sequence.
        if file.first == 0x30 {
            var reader = DERReader(file[...])
            while let list = reader.takeAny() { lists.append(list.whole) }
            guard reader.remainingBytes.isEmpty else { throw .invalidCRL }
        } else {
            var isList = false
            for part in file.split(separator: UInt8(ascii: "-")) {
                if isList {
                    let list = GnuTLSBytes.withDatum(part) { text in
                        GnuTLSBytes.takeDatum { gnutls_base64_decode2(text, $0) }
                    }
                    guard let list else { throw .invalidCRL }
                    lists.append(list[...])
                }
                isList = part.elementsEqual("BEGIN X509 CRL".utf8)
            }
            guard !isList else { throw .invalidCRL }
        }
        guard !lists.isEmpty else { throw .invalidCRL }
        return lists
    }

    /// Computes until when each CA's own certificate is valid, and each CA's status.
    private mutating func evaluateCAs(_ owners: [[GnuTLSCertificate]]) {
        // Checking stops at a root, or at a CA whose issuer is unknown. A parent without a CRL is skipped too, so that
        // a file with only the issuing CA's CRL works.
        let above = owners.map { certificates in
            certificates.contains(where: \.isRoot)
                ? []
                : certificates.compactMap { one in
                    self.issuerIndex(of: one).map {
                        ($0, self.validUntil(of: one, from: $0, checksCRLs: self.issuers[$0].hasCRLs))
                    }
                }
        }
        // Iterate to a fixed point, since CAs may be cross-signed.
        var isSettled = false
        while !isSettled {
            isSettled = true
            for (index, above) in above.enumerated() {
                let end = above.map { min($1, self.issuers[$0].chainValidUntil) }.max() ?? .max
                guard self.issuers[index].chainValidUntil != end else { continue }
                self.issuers[index].chainValidUntil = end
                isSettled = false
            }
        }
        let certifying = Set(above.joined().map(\.0))
        self.caStatuses = self.issuers.enumerated().map { index, issuer in
            let isAbove = certifying.contains(index)
            return CAStatus(
                name: issuer.name,
                nextUpdate: issuer.validUntil(forCAs: isAbove),
                thisUpdate: issuer.thisUpdate,
                // An end-entity-only CRL is sufficient unless the CA is a parent.
                incompleteReasons: issuer.incompleteReasons.filter { $0 != .onlyUserCerts || isAbove },
                skipsRevocationCheck: isAbove && !issuer.hasCRLs
            )
        }
    }

    /// The index of the CA that issued a certificate.
    private func issuerIndex(of certificate: GnuTLSCertificate) -> Int? {
        self.issuerIndices[certificate.issuer]?.first { self.issuers[$0].hasIssued(certificate) }
    }

    /// Returns the Unix time until which a certificate from the CA at `index` counts as not revoked; without
    /// `checksCRLs`, only indirect CRLs apply.
    private func validUntil(of certificate: GnuTLSCertificate, from index: Int, checksCRLs: Bool = true) -> Int {
        if self.indirectlyRevokedSerials[certificate.issuer]?.contains(certificate.serial) == true { return .min }
        return checksCRLs ? self.issuers[index].validUntil(of: certificate) : .max
    }

    /// Checks a verified certificate for revocation.
    ///
    /// - Parameters:
    ///   - certificate: The certificate in DER.
    ///   - now: The time in Unix seconds.
    /// - Returns: True if an unexpired CRL of its issuer covers it without listing it, and likewise for each higher CA
    ///   that has CRLs.
    package func accepts(_ certificate: [UInt8], now: Int) -> Bool {
        guard let certificate = GnuTLSCertificate(der: certificate), let index = self.issuerIndex(of: certificate)
        else { return false }
        return now <= min(self.validUntil(of: certificate, from: index), self.issuers[index].chainValidUntil)
    }
}

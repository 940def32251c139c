import CGnuTLS

/// Checks certificates against the CRLs of a set of CAs (RFC 5280 section 5).
package struct CRLStore: Sendable {
    /// Why a CRL file cannot be used.
    package enum LoadError: Error, Equatable {
        /// The file has no CRL, or a malformed one.
        case invalidCRL
        /// The CRL was not signed by any configured CA; the value is the CRL's issuer name.
        case unknownIssuer(String)
    }

    /// Why a CRL may not list all of its CA's revocations; the certificates that it does list still count as revoked.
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
        /// The issue time of the CA's newest CRL, in Unix seconds.
        package let thisUpdate: Int
        /// Why some of the CA's CRLs may not list all of its revocations, as with a delta CRL.
        package let incompleteReasons: [IncompleteReason]
        /// Whether this CA has no CRL, so that the intermediate CAs it issued are accepted without a revocation check.
        package let skipsRevocationCheck: Bool
    }

    /// The CRL status of each CA, in the order of the CA certificates.
    package private(set) var caStatuses: [CAStatus] = []
    /// A hash of all CRL entries.
    package let entriesDigest: [UInt8]
    private var issuers: [CRLIssuer]
    /// Indices into `issuers` by DER name; several CAs may share a name.
    private var issuerIndicesByName: [[UInt8]: [Int]] = [:]
    /// Serial numbers revoked by indirect CRLs, keyed by the certificate's issuer.
    private var indirectlyRevokedSerials: [[UInt8]: Set<[UInt8]>] = [:]

    /// Loads one or more CRLs per CA.
    ///
    /// - Parameters:
    ///   - file: CRLs in PEM or DER.
    ///   - caCertificates: The CA certificates in DER.
    /// - Throws: ``LoadError`` if the file cannot be used.
    package init(_ file: [UInt8], of caCertificates: [[UInt8]]) throws(LoadError) {
        // Certificates with the same name and key belong to one CA.
        var certificatesByCA: [(key: [UInt8], certificates: [GnuTLSCertificate])] = []
        for certificate in caCertificates.compactMap({ GnuTLSCertificate(der: $0) }) {
            let key = certificate.publicKeyHash
            if let index = self.issuerIndicesByName[certificate.subjectDER]?.first(where: {
                certificatesByCA[$0].key == key
            }) {
                certificatesByCA[index].certificates.append(certificate)
            } else {
                self.issuerIndicesByName[certificate.subjectDER, default: []].append(certificatesByCA.count)
                certificatesByCA.append((key, [certificate]))
            }
        }
        var (lists, digests) = (certificatesByCA.map { _ in [CRL]() }, [[UInt8]]())
        for bytes in try Self.splitCRLs(in: file) {
            let list = try CRL(bytes)
            let index = self.issuerIndicesByName[list.issuerDER]?.first {
                certificatesByCA[$0].certificates.contains { list.isSigned(by: $0) }
            }
            guard let index else { throw .unknownIssuer(list.issuerName) }
            lists[index].append(list)
            self.indirectlyRevokedSerials.merge(list.entries.revokedSerialsByOtherIssuer) { $0.union($1) }
            if !list.entriesDER.isEmpty { digests.append(SHA256.hash(certificatesByCA[index].key + list.entriesDER)) }
        }
        self.entriesDigest = SHA256.hash(digests.sorted { $0.lexicographicallyPrecedes($1) }.flatMap(\.self))
        self.issuers = zip(certificatesByCA, lists).map { CRLIssuer($0.certificates, lists: $1) }
        self.computeCAStatuses(certificatesByCA.map(\.certificates))
    }

    /// Whether a CRL file is in DER rather than PEM format.
    package static func isDER(_ file: [UInt8]) -> Bool {
        // DER starts with 0x30, but so does text that starts with "0". So also require an OID tag (0x06), which text never contains.
        file.first == 0x30 && file.prefix(32).contains(0x06)
    }

    private static func splitCRLs(in file: [UInt8]) throws(LoadError) -> [ArraySlice<UInt8>] {
        var lists: [ArraySlice<UInt8>] = []
        if self.isDER(file) {
            var reader = DERReader(file[...])
            while let list = reader.readAnyValue() { lists.append(list.whole) }
            guard reader.remainingBytes.isEmpty else { throw .invalidCRL }
        } else {
            var isList = false
            for part in file.split(separator: UInt8(ascii: "-")) {
                if isList {
                    let list = GnuTLSDatumBridge.withDatum(part) { text in
                        GnuTLSDatumBridge.copyAndFreeDatum { gnutls_base64_decode2(text, $0) }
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

    /// Computes each CA's CRL status, and the time until which its issuers' CRLs confirm that the CA is not revoked.
    private mutating func computeCAStatuses(_ certificatesByCA: [[GnuTLSCertificate]]) {
        // Revocation checks stop at a root CA, or at a CA whose issuer is unknown. A parent without a CRL is skipped
        // too, so that a file with only the issuing CA's CRL works.
        let above = certificatesByCA.map { certificates in
            certificates.contains(where: \.isRoot)
                ? []
                : certificates.compactMap { one in
                    self.issuerIndex(of: one).map {
                        (
                            $0,
                            self.notRevokedUntil(for: one, issuerIndex: $0, checksIssuerCRLs: self.issuers[$0].hasCRLs)
                        )
                    }
                }
        }
        // A CA counts as not revoked only as long as its parent does. Propagate these times until nothing changes,
        // since CAs may be cross-signed.
        var isSettled = false
        while !isSettled {
            isSettled = true
            for (index, above) in above.enumerated() {
                let end = above.map { min($1, self.issuers[$0].caCertificateNotRevokedUntil) }.max() ?? .max
                guard self.issuers[index].caCertificateNotRevokedUntil != end else { continue }
                self.issuers[index].caCertificateNotRevokedUntil = end
                isSettled = false
            }
        }
        let certifying = Set(above.joined().map(\.0))
        self.caStatuses = self.issuers.enumerated().map { index, issuer in
            let isAbove = certifying.contains(index)
            return CAStatus(
                name: issuer.name,
                nextUpdate: issuer.crlCoverageExpiry(forCACertificates: isAbove),
                thisUpdate: issuer.thisUpdate,
                // A CRL that covers only end-entity certificates is sufficient, unless this CA has issued intermediate
                // CAs.
                incompleteReasons: issuer.partialCRLCoverageReasons.filter { $0 != .onlyUserCerts || isAbove },
                skipsRevocationCheck: isAbove && !issuer.hasCRLs
            )
        }
    }

    /// The index of the CA that issued a certificate.
    private func issuerIndex(of certificate: GnuTLSCertificate) -> Int? {
        self.issuerIndicesByName[certificate.issuerDER]?.first { self.issuers[$0].hasIssued(certificate) }
    }

    /// Returns the Unix time until which a certificate issued by the CA at `index` counts as not revoked.
    ///
    /// If `checksIssuerCRLs` is false, that CA's own CRLs are ignored, and only revocations in other CAs' indirect CRLs
    /// apply.
    private func notRevokedUntil(
        for certificate: GnuTLSCertificate,
        issuerIndex index: Int,
        checksIssuerCRLs: Bool = true
    ) -> Int {
        if self.indirectlyRevokedSerials[certificate.issuerDER]?.contains(certificate.serialNumber) == true {
            return .min
        }
        return checksIssuerCRLs ? self.issuers[index].notRevokedUntil(for: certificate) : .max
    }

    /// Checks a verified certificate for revocation.
    ///
    /// - Parameters:
    ///   - certificate: The certificate in DER.
    ///   - now: The time in Unix seconds.
    /// - Returns: True if an unexpired CRL of its issuer covers it without listing it, and likewise for each higher CA
    ///   that has CRLs.
    package func passesRevocationCheck(_ certificate: [UInt8], now: Int) -> Bool {
        guard let certificate = GnuTLSCertificate(der: certificate), let index = self.issuerIndex(of: certificate)
        else { return false }
        return now
            <= min(
                self.notRevokedUntil(for: certificate, issuerIndex: index),
                self.issuers[index].caCertificateNotRevokedUntil
            )
    }
}

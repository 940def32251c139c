import CGnuTLS

/// A certificate revocation list (RFC 5280 section 5.1).
struct CRL {
    /// The issuer's distinguished name in DER.
    let issuerDER: [UInt8]
    let issuerName: String
    /// The CRL's issue time; like `nextUpdate`, in Unix seconds.
    let thisUpdate: Int
    let nextUpdate: Int
    let entries: CRLEntries
    /// The CRL's revoked certificate entries in DER.
    let entriesDER: ArraySlice<UInt8>
    private let signedContent: X509SignedData
    private let signatureAlgorithm: CInt
    private let crlNumber: Number?
    /// The base CRL's number if this is a delta CRL.
    private let baseCRLNumber: Number?
    private let scope: CRLScope
    /// The issuing distribution point in DER, which identifies CRLs with the same scope.
    let issuingDistributionPointDER: ArraySlice<UInt8>
    /// Why the CRL may not list all of its CA's revocations, as with a delta CRL; nil for a full CRL.
    let partialCoverageReason: CRLStore.IncompleteReason?

    init(_ list: ArraySlice<UInt8>) throws(CRLStore.LoadError) {
        guard let signed = X509SignedData(list),
            var fields = DERReader(signed.content).peek(tag: 0x30).map({ DERReader($0) })
        else { throw .invalidCRL }
        var (head, entries, extensions): ([UInt8], ArraySlice<UInt8>, ArraySlice<UInt8>) = ([], [], [])
        var isAfterTimes = false
        while let field = fields.readAnyValue() {
            switch field.whole.first {
            case 0x17, 0x18: isAfterTimes = true
            case 0xA0: extensions = field.content
            case 0x30 where isAfterTimes:
                entries = field.content
                continue
            default: break
            }
            head += field.whole
        }
        // GnuTLS takes a minute to parse 40,000 revoked certificates, so pass it the CRL without its entries.
        guard fields.remainingBytes.isEmpty, let library = GnuTLSCRL(signed.encodedDER(replacingContentWith: head))
        else {
            throw .invalidCRL
        }
        self.issuerDER = library.issuerDER
        self.issuerName = library.issuerName
        self.thisUpdate = library.thisUpdate
        self.nextUpdate = library.nextUpdate
        self.signatureAlgorithm = library.signatureAlgorithm
        self.signedContent = signed
        self.entriesDER = entries
        self.entries = try CRLEntries(entries, issuer: library.issuerDER)

        var (number, baseCRLNumber, unknown): (Number?, Number?, String?) = (
            nil, nil, self.entries.unknownCriticalExtension
        )
        var (scope, issuingDistributionPointDER): (CRLScope, ArraySlice<UInt8>) = (CRLScope(), [])
        var reader = DERReader(DERReader(extensions).peek(tag: 0x30) ?? [])
        while let one = CertificateExtension(&reader) {
            switch one.kind {
            case .crlNumber: number = Number(one.value)
            case .deltaCRLIndicator:
                baseCRLNumber = Number(one.value)
                if baseCRLNumber == nil { unknown = unknown ?? one.dottedOID }
            case .issuingDistributionPoint:
                issuingDistributionPointDER = one.value
                if let read = CRLScope(one.value) { scope = read } else { unknown = unknown ?? one.dottedOID }
            case .issuerAltName, .authorityKeyID, .freshestCRL: break
            default: if one.isCritical { unknown = unknown ?? one.dottedOID }
            }
        }
        guard reader.remainingBytes.isEmpty else { throw .invalidCRL }
        (self.crlNumber, self.baseCRLNumber, self.scope, self.issuingDistributionPointDER) = (
            number, baseCRLNumber, scope, issuingDistributionPointDER
        )
        self.partialCoverageReason =
            unknown.map { .unknown($0) } ?? (baseCRLNumber == nil ? scope.partialCoverageReason : .delta)
    }

    /// The subsets of the CA's certificates for which this CRL lists every revocation.
    var coveredCertificateSubsets: [CRLScope.Partition] {
        switch self.partialCoverageReason {
        case .unknown, .delta: []
        default: self.scope.coveredCertificateSubsets
        }
    }

    /// Verifies the signature; the validity period is checked on use.
    func isSigned(by ca: GnuTLSCertificate) -> Bool {
        ca.canSignCRLs && ca.verifiesSignature(of: self.signedContent, algorithm: self.signatureAlgorithm)
    }

    /// Whether this is a delta CRL that can be applied to the CRL `baseCRL` (RFC 5280 section 5.2.4).
    func isDelta(of baseCRL: CRL) -> Bool {
        guard self.partialCoverageReason == .delta,
            self.issuingDistributionPointDER == baseCRL.issuingDistributionPointDER,
            let baseCRLNumber = self.baseCRLNumber, let number = self.crlNumber, let other = baseCRL.crlNumber
        else { return false }
        return baseCRLNumber <= other && other <= number
    }

    /// Orders by CRL number; for equal numbers, a delta CRL comes first.
    func isOlder(than otherCRL: CRL) -> Bool {
        // A CRL without a number counts as the newest.
        guard let number = self.crlNumber else { return false }
        guard let other = otherCRL.crlNumber else { return true }
        return number < other || number == other && self.baseCRLNumber != nil && otherCRL.baseCRLNumber == nil
    }

    /// The CRL number, which increases with each CRL (section 5.2.3).
    private struct Number: Comparable {
        private let digits: ArraySlice<UInt8>

        /// Parses a DER INTEGER.
        init?(_ value: ArraySlice<UInt8>) {
            guard let content = DERReader(value).peek(tag: 0x02) else { return nil }
            self.digits = content.drop { $0 == 0 }
        }

        static func < (one: Self, other: Self) -> Bool {
            one.digits.count == other.digits.count
                ? one.digits.lexicographicallyPrecedes(other.digits) : one.digits.count < other.digits.count
        }
    }
}

private struct GnuTLSCRL {
    let issuerDER: [UInt8]
    let issuerName: String
    let thisUpdate: Int
    let nextUpdate: Int
    let signatureAlgorithm: CInt

    init?(_ der: [UInt8]) {
        var handle: gnutls_x509_crl_t?
        guard gnutls_x509_crl_init(&handle) == GNUTLS_E_SUCCESS, let list = handle else { return nil }
        defer { gnutls_x509_crl_deinit(list) }
        guard
            GnuTLSDatumBridge.withDatum(der, { gnutls_x509_crl_import(list, $0, GNUTLS_X509_FMT_DER) })
                == GNUTLS_E_SUCCESS
        else { return nil }
        self.issuerDER = GnuTLSDatumBridge.copyAndFreeDatum { gnutls_x509_crl_get_raw_issuer_dn(list, $0) } ?? []
        let name = GnuTLSDatumBridge.copyAndFreeDatum { gnutls_x509_crl_get_issuer_dn3(list, $0, 0) }
        self.issuerName = String(decoding: name ?? [], as: UTF8.self)
        self.thisUpdate = gnutls_x509_crl_get_this_update(list)
        let time = gnutls_x509_crl_get_next_update(list)
        self.nextUpdate = time < 0 ? .max : time
        self.signatureAlgorithm = gnutls_x509_crl_get_signature_algorithm(list)
    }
}

/// The certificates that a CRL covers (RFC 5280 section 5.2.5); by default, all that its CA issued.
struct CRLScope {
    /// A subset of a CA's certificates that a CRL can cover, defined by distribution point and certificate type.
    struct Partition: Hashable {
        /// Whether the subset holds CA certificates rather than end-entity certificates.
        let isForCAs: Bool
        /// The distribution point's name in DER; empty for all certificates.
        var distributionPoint: [UInt8] = []
    }

    private var excludesEndEntities = false
    private var excludesCAs = false
    private var distributionPoints: [[UInt8]] = []
    private(set) var partialCoverageReason: CRLStore.IncompleteReason?

    /// The scope of a CRL without an issuing distribution point.
    init() {}

    /// Parses the issuing distribution point extension; nil if it is malformed.
    init?(_ value: ArraySlice<UInt8>) {
        guard var reader = DERReader(value).peek(tag: 0x30).map({ DERReader($0) }) else { return nil }
        while let field = reader.readAnyValue() {
            let isTrue = field.content.contains { $0 != 0 }
            switch field.whole.first {
            case 0xA0:
                self.distributionPoints = Self.names(ofDistributionPoint: field.content)
                if self.distributionPoints.isEmpty { return nil }
            case 0x81 where isTrue: self.excludesCAs = true
            case 0x82 where isTrue: self.excludesEndEntities = true
            case 0x83: self.partialCoverageReason = .onlySomeReasons
            case 0x85 where isTrue: self.partialCoverageReason = .onlyAttributeCerts
            default: break
            }
        }
        guard reader.remainingBytes.isEmpty else { return nil }
        if self.partialCoverageReason == nil {
            self.partialCoverageReason =
                self.excludesEndEntities
                ? .onlyCACerts
                : !self.distributionPoints.isEmpty ? .distributionPoint : self.excludesCAs ? .onlyUserCerts : nil
        }
    }

    /// The subsets of the CA's certificates for which the CRL lists every revocation.
    var coveredCertificateSubsets: [Partition] {
        if self.partialCoverageReason == .onlySomeReasons || self.partialCoverageReason == .onlyAttributeCerts {
            return []
        }
        let kinds = (self.excludesEndEntities ? [] : [false]) + (self.excludesCAs ? [] : [true])
        return kinds.flatMap { kind in
            (self.distributionPoints.isEmpty ? [[]] : self.distributionPoints).map {
                Partition(isForCAs: kind, distributionPoint: $0)
            }
        }
    }

    /// The names of a distribution point (section 4.2.1.13), each in DER.
    static func names(ofDistributionPoint name: ArraySlice<UInt8>) -> [[UInt8]] {
        // Without a `fullName` (tag 0xA0), the name is relative to the CRL issuer, so return it unparsed.
        guard var reader = DERReader(name).peek(tag: 0xA0).map({ DERReader($0) }) else {
            return name.isEmpty ? [] : [Array(name)]
        }
        var names: [[UInt8]] = []
        while let name = reader.readAnyValue() { names.append(Array(name.whole)) }
        return names
    }
}

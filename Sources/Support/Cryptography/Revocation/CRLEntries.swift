/// The entries of a CRL, by serial number (RFC 5280 section 5.3).
struct CRLEntries {
    /// The CRL reason code that cancels an earlier revocation entry.
    private static let removeFromCRLReasonCode: UInt8 = 8

    var revokedSerials: Set<[UInt8]> = []
    /// The serial numbers of certificates whose `certificateHold` was lifted (`removeFromCRLReasonCode`).
    var serialsReleasedFromHold: Set<[UInt8]> = []
    /// The serial numbers that an indirect CRL revokes on behalf of other CAs, keyed by issuer name in DER.
    var revokedSerialsByOtherIssuer: [[UInt8]: Set<[UInt8]>] = [:]
    /// The first critical extension that is not understood.
    var unknownCriticalExtension: String?

    init(_ entries: ArraySlice<UInt8>, issuer: [UInt8]) throws(CRLStore.LoadError) {
        var reader = DERReader(entries)
        var other: [UInt8]?
        while let entry = reader.readValue(tag: 0x30) {
            var fields = DERReader(entry)
            guard let serial = fields.readValue(tag: 0x02).map({ Array($0) }), fields.readAnyValue() != nil else {
                throw .invalidCRL
            }
            var isRemoval = false
            var extensions = DERReader(fields.readValue(tag: 0x30) ?? [])
            while let one = CertificateExtension(&extensions) {
                switch one.kind {
                case .reasonCode: isRemoval = one.value.last == Self.removeFromCRLReasonCode
                case .holdInstruction, .invalidityDate: break
                case .certificateIssuer:
                    // A CRL entry's certificateIssuer extension also applies to all following entries.
                    let name = Self.directoryName(in: one.value)
                    if name == nil { self.unknownCriticalExtension = self.unknownCriticalExtension ?? one.dottedOID }
                    other = name == issuer ? nil : name
                default:
                    if one.isCritical { self.unknownCriticalExtension = self.unknownCriticalExtension ?? one.dottedOID }
                }
            }
            guard extensions.remainingBytes.isEmpty else { throw .invalidCRL }
            switch (other, isRemoval) {
            case (nil, false): self.revokedSerials.insert(serial)
            case (nil, true): self.serialsReleasedFromHold.insert(serial)
            case (let other?, false): self.revokedSerialsByOtherIssuer[other, default: []].insert(serial)
            case (_?, true): break
            }
        }
        guard reader.remainingBytes.isEmpty else { throw .invalidCRL }
    }

    /// The directoryName in a GeneralNames sequence.
    private static func directoryName(in names: ArraySlice<UInt8>) -> [UInt8]? {
        var reader = DERReader(DERReader(names).peek(tag: 0x30) ?? [])
        while let name = reader.readAnyValue() { if name.whole.first == 0xA4 { return Array(name.content) } }
        return nil
    }
}

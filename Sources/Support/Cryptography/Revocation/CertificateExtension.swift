/// An extension of a certificate, CRL or CRL entry (RFC 5280 sections 4.2, 5.2 and 5.3).
struct CertificateExtension {
    /// Known extensions, by the last arc of their OID under 2.5.29.
    enum Kind: UInt8 {
        case issuerAltName = 18
        case crlNumber = 20
        case reasonCode = 21
        case holdInstruction = 23
        case invalidityDate = 24
        case deltaCRLIndicator = 27
        case issuingDistributionPoint = 28
        case certificateIssuer = 29
        case authorityKeyID = 35
        case freshestCRL = 46
    }

    private let oid: ArraySlice<UInt8>
    let isCritical: Bool
    let value: ArraySlice<UInt8>

    /// Consumes the next extension of a sequence; nil at the end or for malformed input.
    init?(_ reader: inout DERReader) {
        guard var fields = reader.readValue(tag: 0x30).map({ DERReader($0) }), let oid = fields.readValue(tag: 0x06)
        else { return nil }
        self.isCritical = fields.readValue(tag: 0x01).map { $0 != [0] } ?? false
        guard let value = fields.readValue(tag: 0x04) else { return nil }
        self.oid = oid
        self.value = value
    }

    /// The extension type; nil if its OID is unknown.
    var kind: Kind? { self.oid.dropLast() == [0x55, 0x1D] ? self.oid.last.flatMap(Kind.init) : nil }

    /// The dotted OID, such as `2.999.1`.
    var dottedOID: String { DERReader.dottedOID(self.oid) }
}

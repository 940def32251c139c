/// The DER parts of a signed certificate or CRL (RFC 5280 sections 4.1.1 and 5.1.1).
struct X509SignedData {
    let content: ArraySlice<UInt8>
    /// The signature's AlgorithmIdentifier.
    let algorithm: ArraySlice<UInt8>
    /// The signature's BIT STRING.
    private let signatureBitString: ArraySlice<UInt8>

    init?(_ bytes: ArraySlice<UInt8>) {
        guard var reader = DERReader(bytes).peek(tag: 0x30).map({ DERReader($0) }), let content = reader.readAnyValue(),
            let algorithm = reader.readAnyValue(), let signatureBitString = reader.readAnyValue(),
            signatureBitString.whole.first == 0x03
        else { return nil }
        self.content = content.whole
        self.algorithm = algorithm.whole
        self.signatureBitString = signatureBitString.whole
    }

    /// The signature without the leading unused-bits byte.
    var signature: ArraySlice<UInt8> { DERReader(self.signatureBitString).peek(tag: 0x03)?.dropFirst() ?? [] }

    /// Re-encodes the DER structure with different to-be-signed content, keeping the original signature bytes.
    func encodedDER(replacingContentWith content: [UInt8]) -> [UInt8] {
        Self.encodeDERSequence(Self.encodeDERSequence(content) + self.algorithm + self.signatureBitString)
    }

    private static func encodeDERSequence(_ content: [UInt8]) -> [UInt8] {
        let size = withUnsafeBytes(of: UInt32(content.count).bigEndian) { bytes in Array(bytes.drop { $0 == 0 }) }
        return [0x30] + (content.count < 0x80 ? [UInt8(content.count)] : [0x80 | UInt8(size.count)] + size) + content
    }
}

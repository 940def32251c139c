import HTTPWire
import Testing

@Suite("Key types supported by clients")
struct CertificateKeyTypesTests {
    private typealias Samples = HelloSamples

    private static func kinds(_ extensions: [UInt8]...) -> CertificateKeyTypes? {
        var reader = ClientHelloReader()
        let outcome = Samples.hello(extensions.flatMap { $0 }).withUnsafeBytes { reader.read($0) }
        guard case .complete(let hello) = outcome else { return nil }
        return hello.supportedKeyTypes
    }

    /// A signature_algorithms extension.
    private static func algorithms(_ numbers: Int...) -> [UInt8] {
        let list = numbers.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        return [0, 13] + Samples.vector(2, Samples.vector(2, list))
    }

    private static let version13: [UInt8] = [0, 43] + Samples.vector(2, Samples.vector(1, [3, 4, 3, 3]))

    @Test("in TLS 1.3 a signature scheme fixes the curve and RSA requires PSS")
    func newVersion() {
        #expect(Self.kinds(Self.algorithms(0x0403), Self.version13) == .p256)
        #expect(Self.kinds(Self.algorithms(0x0503, 0x0807), Self.version13) == [.p384, .ed25519])
        #expect(Self.kinds(Self.algorithms(0x0804), Self.version13) == .rsa)
        #expect(Self.kinds(Self.algorithms(0x0401, 0x0403), Self.version13) == .p256)
    }

    @Test("a client with no known algorithms may get any key type")
    func anyKind() {
        #expect(Self.kinds(Self.version13) == .all && Self.kinds() == .all)
        #expect(Self.kinds(Self.algorithms(0x0909), Self.version13) == .all)
    }

    @Test("real clients support several key types")
    func programs() {
        for sample in [Samples.openSSL, Samples.openSSLWithTLS12, Samples.curl] {
            var reader = ClientHelloReader()
            guard case .complete(let hello) = sample.withUnsafeBytes({ reader.read($0) }) else {
                Issue.record("no ClientHello")
                continue
            }
            #expect(hello.supportedKeyTypes.contains([.rsa, .p256]))
        }
    }

    @Test("the key type is detected from a public key")
    func publicKeys() {
        let p256: [UInt8] = [
            0x30, 0x59, 0x30, 0x13, 0x06, 0x07, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x02, 0x01, 0x06, 0x08, 0x2A, 0x86, 0x48,
            0xCE,
            0x3D, 0x03, 0x01, 0x07, 0x03, 0x42, 0x00,
        ]
        let rsa: [UInt8] = [
            0x30, 0x82, 0x01, 0x22, 0x30, 0x0D, 0x06, 0x09, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 0x01, 0x01, 0x01, 0x05,
            0x00,
        ]
        #expect(CertificateKeyTypes(publicKey: p256) == .p256 && CertificateKeyTypes(publicKey: rsa) == .rsa)
        #expect(CertificateKeyTypes(publicKey: [0x30, 0x2A, 0x30, 0x05, 0x06, 0x03, 0x2B, 0x65, 0x70]) == .ed25519)
        #expect(CertificateKeyTypes(publicKey: []).isEmpty)
    }
}

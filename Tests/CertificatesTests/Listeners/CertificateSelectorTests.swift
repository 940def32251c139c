import HTTPWire
import Testing

@testable import ApusConfiguration
@testable import Certificates

@Suite("Certificate selection")
struct CertificateSelectorTests {
    private static let names = [["shop.example"], ["shop.example"], ["*.b.example", "c.example"], ["*.b.example"]]
    private static let kinds: [CertificateKeyTypes] = [.p256, .rsa, .p256, .rsa]

    private static func choice(_ ciphers: [String] = TLSCiphers.mozillaIntermediate) -> CertificateSelector {
        CertificateSelector(zip(names, kinds).map { ($0, $1) }, ciphers: ciphers)
    }

    private static func hello(_ name: String?, _ kinds: CertificateKeyTypes, isOld: Bool = false) -> ClientHello {
        var hello = ClientHello(serverName: name)
        hello.supportedKeyTypes = kinds
        hello.supportsTLS13 = !isOld
        return hello
    }

    @Test("prefers the first matching certificate with a supported key type")
    func kinds() {
        let choice = Self.choice()
        #expect(choice.certificateIndicesWithOtherKeyType == [1, 3])
        #expect(choice.certificateIndex(for: Self.hello("shop.example", .all)) == 0)
        #expect(choice.certificateIndex(for: Self.hello("shop.example", .rsa)) == 1)
        #expect(choice.certificateIndex(for: Self.hello("a.b.example", .rsa)) == 3)
        // This name has no other certificate.
        #expect(choice.certificateIndex(for: Self.hello("c.example", .rsa)) == 2)
        #expect(choice.certificateIndex(for: Self.hello("shop.example", .ed25519)) == 0)
        for name in [nil, "else.example"] {
            #expect(choice.certificateIndex(for: Self.hello(name, .all)) == 0)
            #expect(choice.certificateIndex(for: Self.hello(name, .rsa)) == 1)
        }
    }

    @Test("the listener's cipher suites restrict the key type for TLS 1.2 clients")
    func suites() {
        let choice = Self.choice(["ECDHE-RSA-AES128-GCM-SHA256"])
        #expect(choice.certificateIndex(for: Self.hello("shop.example", .all, isOld: true)) == 1)
        #expect(choice.certificateIndex(for: Self.hello("shop.example", .all)) == 0)
    }

    @Test("a request is misdirected if only another certificate covers its host")
    func elsewhere() {
        let choice = Self.choice()
        #expect(choice.isMisdirected("c.example", presentedIndex: 0))
        #expect(!choice.isMisdirected("shop.example", presentedIndex: 1))
        #expect(!choice.isMisdirected("a.b.example", presentedIndex: 3))
        #expect(!choice.isMisdirected("unknown.example", presentedIndex: 0))
        var shown = SNISelectedCertificate(choice, index: 0)
        let verdicts = ["shop.example", "c.example", "c.example", "shop.example"].map { host in
            Array(host.utf8).withUnsafeBytes { shown.isMisdirected($0) }
        }
        #expect(verdicts == [false, true, true, false])
    }
}

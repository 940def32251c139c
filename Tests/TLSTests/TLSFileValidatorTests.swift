import ApusConfiguration
import TLS
import Testing

struct TLSFileValidatorTests {
    @Test("An unparsable CRL in a client certificate policy is an error")
    func unparsableCRL() {
        let policy = ClientCertificatePolicy(
            trust: InMemoryBackendTLSMaterial(name: "secret a/b"),
            crl: Array("text".utf8)
        )
        let problems = TLSFileValidator.problems(of: .clientPolicy(policy), now: 0, isStrict: false)
        #expect(
            problems == [
                ReferencedFileDiagnostic("ca.crl in secret a/b: contains no CRL; use PEM (X509 CRL) or DER format")
            ]
        )
    }
}

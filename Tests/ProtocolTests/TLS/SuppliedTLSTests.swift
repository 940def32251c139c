import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import Harness
@testable import TLS

@Suite("Certificates and CRLs from dynamic sources", .sockets, DedicatedThreadsTrait.blocking)
struct SuppliedTLSTests {
    private func read(_ path: String) throws -> [UInt8] { try FileContents(path: path, maxSize: 1 << 16).bytes }

    @Test("a short RSA key is an error", arguments: [512, 2_048])
    func shortRSAKey(bits: Int) throws {
        let ca = try OpenSSLTestCA()
        defer { ca.remove() }
        let issued = try ca.issue("a", "DNS:a.example", key: ["rsa:\(bits)"])
        let supplied = try InMemoryCertificate(
            name: "a",
            chainPEM: read(issued.certificate),
            privateKeyPEM: read(issued.key),
            hosts: []
        )
        let problems = TLSFileValidator.problems(of: .suppliedCertificate(supplied), isStrict: false)
        let error = ReferencedFileDiagnostic("is not used: its RSA key is too short; use at least 2048 bits")
        #expect(problems == (bits == 512 ? [error] : []))
    }

    @Test("a wildcard in subjectAltNames matches one label")
    func wildcardAltName() throws {
        let ca = try OpenSSLTestCA()
        defer { ca.remove() }
        let leaf = try TLSIdentity.readChain(of: ca.issue("a", "DNS:a.b.example,DNS:*.c.example").certificate)[0]
        let names = ["*.b.example", "*.c.example", "*.example", "*.a.b.example"]
        let matching = names.filter { leaf.hasAlternativeName(among: [$0], expandsWildcards: true) }
        #expect(matching == ["*.b.example", "*.c.example"])
        let matchesAsSNI = leaf.hasAlternativeName(among: ["*.b.example"], expandsWildcards: false)
        #expect(!matchesAsSNI)
    }

    @Test("a certificate's validity changes at both ends of its validity period")
    func validityChanges() throws {
        let ca = try OpenSSLTestCA()
        defer { ca.remove() }
        let issued = try ca.issue("a", "DNS:a.example")
        let supplied = try InMemoryCertificate(
            name: "a",
            chainPEM: read(issued.certificate),
            privateKeyPEM: read(issued.key),
            hosts: []
        )
        let start = try #require(supplied.nextValidityChange(from: 0))
        let end = try #require(supplied.nextValidityChange(from: start + 1))
        let times: [Int] = [start, start + 1, end, end + 1]
        let counts = times.map {
            TLSFileValidator.problems(of: .suppliedCertificate(supplied), now: $0, isStrict: false).count
        }
        #expect(counts == [1, 0, 0, 1])
        #expect(supplied.nextValidityChange(from: end + 1) == nil)
    }

    @Test("a CRL is reported from the second after its expiry")
    func crlExpiry() throws {
        let ca = try OpenSSLTestCA()
        defer { ca.remove() }
        var trust = InMemoryBackendTLSMaterial(name: "a")
        trust.caCertificates = try read(ca.certificate)
        let policy = ClientCertificatePolicy(trust: trust, crl: try read(ca.revoke()))
        let expiry = try #require(policy.nextCRLExpiry(from: Int(time(nil))))
        let times = [expiry, expiry + 1]
        let counts = times.map { TLSFileValidator.problems(of: .clientPolicy(policy), now: $0, isStrict: false).count }
        #expect(counts == [0, 1])
        #expect(times.map { policy.nextCRLExpiry(from: $0) } == [expiry, nil])
    }
}

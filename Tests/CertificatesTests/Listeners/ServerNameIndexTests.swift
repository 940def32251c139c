import Base
import Testing

@testable import Certificates
@testable import TLS

@Suite("Certificate lookup by SNI")
struct ServerNameIndexTests {
    private let names = ServerNameIndex([
        ["first.example", "shared.example"], ["*.b.example", "*.shared.example"], ["x.b.example", "shared.example"],
        ["*.example"],
    ])

    @Test func longest_domain_suffix_applies_after_wildcards() {
        let names = ServerNameIndex([[".test"], [".a.test"], ["*.a.test"]])
        let indices: [Int?] = ["a.test", "c.b.a.test", "b.a.test", "test"].map { names.index(for: $0) }
        #expect(indices == [0, 1, 2, nil])
    }

    @Test func clients_without_sni_get_the_ip_address_certificate() {
        let names = ServerNameIndex([["a.test"], ["b.test"], ["203.0.113.7"]])
        #expect(
            names.indexOrDefault(for: nil) == 2 && names.indexOrDefault(for: "b.test") == 1
                && names.indexOrDefault(for: "c.test") == 0
        )
        #expect(ServerNameIndex([["a.test"], ["b.test"]]).indexOrDefault(for: nil) == 0)
    }

    @Test func addresses_have_reverse_dns_names_for_acme_validation() {
        #expect(IPAddress("203.0.113.7")?.reverseDNSName == "7.113.0.203.in-addr.arpa")
        let zeros = String(repeating: "0.", count: 23)
        #expect(IPAddress("2001:db8::7")?.reverseDNSName == "7.\(zeros)8.b.d.0.1.0.0.2.ip6.arpa")
    }

    @Test(
        "an exact match beats a wildcard, and the first of two certificates wins",
        arguments: [
            ("first.example", 0), ("FIRST.example", 0), ("first.example.", 0), ("shared.example", 0),
            ("a.b.example", 1), ("x.b.example", 2), ("X.B.EXAMPLE.", 2), ("b.example", 3), ("a.shared.example", 1),
        ]
    )
    func found(name: String, index: Int) {
        #expect(names.index(for: name) == index)
    }

    @Test(
        "a wildcard matches exactly one label",
        arguments: ["z.a.b.example", "example", ".example", "", ".", "com", "a.first.example", "*.c.d"]
    )
    func notFound(name: String) {
        #expect(names.index(for: name) == nil)
    }

    @Test("delimiters in certificate names are escaped in X-Forwarded-Client-Cert")
    func escaped() {
        let names = ["spiffe://a/b?c=d", "a;URI=b,Hash=\"c\"", "a\r\n\u{e9}\u{7f} "]
        let expected = ["spiffe://a/b?c=d", "a%3bURI=b%2cHash=%22c%22", "a%0d%0a%c3%a9%7f%20"]
        #expect(names.map { ClientCertificateHeader.escaped($0.utf8) } == expected)
        #expect(ClientCertificateHeader.escaped(Array(repeating: 0x61, count: 10_000)).utf8.count == 1_024)
    }

    @Test("dates are formatted in UTC")
    func days() {
        #expect(UTCDateFormat.format(unixSeconds: 0) == "1970-01-01 00:00 UTC")
        #expect(UTCDateFormat.format(unixSeconds: 1_709_251_199) == "2024-02-29 23:59 UTC")
    }
}

import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct ACMESettingsTests {
    private func yaml(_ tls: String, _ section: String = "{email: ops@a.example}", plain: Bool = true) -> String {
        """
        certificates: \(section)
        listeners:
          web:
            address: "127.0.0.1:443"
            tls: \(tls)
            routes:
              - {match: {host: [WWW.a.example, a.example]}, pool: main}
              - {match: {host: ["*.a.example", a.example, localhost]}, pool: main}
          other: {address: "127.0.0.1:\(plain ? 80 : 81)", pool: main\(plain ? "" : ", protocol: tcp")}
        pools: {main: {backends: ["127.0.0.1:8000"]}}
        """
    }

    @Test func autoMeansTheHostsThatRoutesNameExactly() throws {
        let configuration = try load(yaml("auto"))
        #expect(configuration.listeners[0].tls?.acmeNames == ["www.a.example", "a.example"])
        #expect(configuration.listeners[0].tls?.certificates == [])
        #expect(configuration.acme == ACMESettings(contactEmail: "ops@a.example"))
        #expect(configuration.acme?.acmeServer.directoryURL == "https://acme-v02.api.letsencrypt.org/directory")
    }

    @Test func namesMayBeListedBesideFiles() throws {
        let tls = try load(yaml("{auto: [B.example, b.example, c.example], certificates: [/a.pem]}")).listeners[0].tls
        #expect(tls?.acmeNames == ["b.example", "c.example"])
        #expect(tls?.certificates.count == 1)
        #expect(try load(yaml("{auto: true}")).listeners[0].tls?.acmeNames.count == 2)
    }

    @Test func oneCertificateMayHaveSeveralNames() throws {
        let tls = try load(yaml("{auto: [[c.example, B.example, b.example], d.example, [d.example]]}")).listeners[0].tls
        #expect(tls?.acmeNames == ["b.example c.example", "d.example"])
        let long = (1...9).map { "\(String(repeating: "abcdefghi.", count: 20))n\($0).example" }.joined(separator: ", ")
        #expect(failures(of: yaml("{auto: [[\(long)]]}")).joined().contains("split them up"))
    }

    @Test func addressesMayHaveCertificates() throws {
        let tls = try load(yaml("{auto: [203.0.113.7, ['2001:DB8:0::7', a.example]]}")).listeners[0].tls
        #expect(tls?.acmeNames == ["203.0.113.7", "2001:db8::7 a.example"])
    }

    @Test func everyKeyLoads() throws {
        let section = """
            {acme_server: {url: "https://ca.example/dir", ca: /ca.pem}, account: {key_id: k, hmac_file: /key},
             dns: {exec: {present: /a, cleanup: /b}, wait: 5s}, profile: shortlived, chain: ISRG Root X1}
            """
        let read = try #require(try load(yaml("{auto: ['*.a.example']}", section)).acme)
        #expect(read.acmeServer == .init(directoryURL: "https://ca.example/dir", caFile: "/ca.pem"))
        #expect(read.externalAccount == .init(keyID: "k", keyFile: "/key"))
        #expect(
            read.dnsChallenge == .init(provider: .programs(present: "/a", cleanup: "/b"), propagationDelay: .seconds(5))
        )
        #expect(
            read.contactEmail == nil && read.certificateProfile == "shortlived"
                && read.preferredChainRootName == "ISRG Root X1"
        )
        #expect(
            try load(yaml("auto", "{dns: {exec: /hook}}")).acme?.dnsChallenge
                == .init(provider: .programs(present: "/hook", cleanup: "/hook"))
        )
        let server = "{dns: {server: 10.0.0.53, key_name: apus, key_file: /key}}"
        #expect(
            try load(yaml("auto", server)).acme?.dnsChallenge?.provider
                == .server(.init(address: .ip("10.0.0.53", port: 53), tsigKeyName: "apus", tsigKeyFile: "/key"))
        )
    }

    @Test(arguments: [
        ("{auto: ['*.a.example']}", "{}", "requires the DNS challenge"),
        ("{auto: [[a.example, '*.a.example']]}", "{}", "requires the DNS challenge"),
        ("{auto: [203.0.113.7]}", "{dns: {exec: /hook}}", "cannot use the DNS challenge"),
        ("{auto: [localhost]}", "{}", "must be a host name such as www.example.com"),
        ("{auto: [127.0.0.1]}", "{}", "must be a host name such as www.example.com"),
        ("auto", "{email: me}", "must be an email address"),
        ("auto", "{acme_server: letsencrypt-stagin}", "letsencrypt-staging"),
        ("auto", "{acme_server: zerossl}", "zerossl needs account"),
        ("auto", "{acme_server: {url: 'http://ca.example'}}", "must be a URL that begins with https://"),
        ("auto", "{challenge: http}", "http-01"),
        ("auto", "{profile: ''}", "must be an ACME profile name"),
        ("auto", "{challenge: http-01, dns: {exec: /hook}}", "are mutually exclusive"),
        ("auto", "{dns: {}}", "the program that sets and removes TXT records"),
    ])
    func reportsErrors(tls: String, section: String, text: String) {
        #expect(failures(of: yaml(tls, section)).joined().contains(text))
    }

    /// CAs connect to ports 80 and 443, which may be mapped to other ports.
    @Test(
        arguments: [
            ("127.0.0.1:80", "127.0.0.1:443", [.http, .tls]), ("127.0.0.1:8080", "127.0.0.1:8443", [.http, .tls]),
            ("127.0.0.1:8080", "127.0.0.1:443", [.tls, .http]), (nil, "127.0.0.1:8443", [.tls, .http]),
        ] as [(String?, String, [ACMESettings.Challenge])]
    )
    func portsDetermineChallengeTypes(plain: String?, secure: String, challenges: [ACMESettings.Challenge]) throws {
        func chosen(_ section: String) throws -> [ACMESettings.Challenge]? {
            try load(
                """
                certificates: \(section)
                listeners:
                  secure: {address: "\(secure)", tls: {auto: [a.example]}, pool: main}
                  \(plain.map { "plain: {address: \"\($0)\", pool: main}" } ?? "")
                pools: {main: {backends: ["127.0.0.1:8000"]}}
                """
            ).acme?.challenges
        }
        #expect(try chosen("{}") == challenges)
        #expect(try chosen("{challenge: tls-alpn-01}") == [.tls])
    }

    @Test(
        arguments: [
            ("[['*.a.example', b.a.example]]", "dns: {exec: /hook}", "'b.a.example' in one certificate"),
            ("[['*.a.example', a.example, c.b.a.example], b.a.example]", "dns: {exec: /hook}", nil),
            ("[192.0.2.1]", "acme_server: letsencrypt-staging", "profile: shortlived"),
            ("[192.0.2.1]", "profile: shortlived", nil),
            ("[192.0.2.1]", "acme_server: {url: 'https://ca.example'}", nil),
            ("[\((1...26).map { "n\($0).example" })]", "profile: tlsserver", "more than 25 names"),
            ("[\((1...25).map { "n\($0).example" })]", "profile: tlsserver", nil),
            ("[\((1...26).map { "n\($0).example" })]", "profile: classic", nil),
        ] as [(String, String, String?)]
    )
    func ordersThatLetsEncryptRejectsAreReported(names: String, section: String, text: String?) throws {
        var warnings: [String] = []
        _ = try Configuration.load(
            yaml: yaml("{auto: \(names)}", "{\(section)}"),
            file: "a",
            checkRegex: { _ in nil },
            warn: { if $0.message.contains("Let's Encrypt") { warnings.append($0.message) } }
        )
        #expect(warnings.map { $0.contains(text ?? "") } == (text == nil ? [] : [true]))
    }

    @Test func autoRequiresTheCertificatesSection() {
        let text = """
            listeners: {web: {address: "127.0.0.1:443", tls: {auto: [a.example]}, pool: main}}
            pools: {main: {backends: ["127.0.0.1:8000"]}}
            """
        #expect(failures(of: text).joined().contains("requires a 'certificates' section"))
    }
}

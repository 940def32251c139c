import Base
import Cryptography
import NIOCore
import NIOEmbedded
import NIOSSL
import TLS
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Certificates
@testable import ConfigurationReader
@testable import Proxy
@testable import Routing

@Suite(.sockets) struct IssuedCertificatesTests {
    private func certificate(_ name: String) throws -> IssuedCertificate {
        let key = try #require(P256SigningKey.generate())
        let names = name.split(separator: " ").map { X509SubjectAltName.host(String($0)) }
        let pem = try #require(
            SelfSignedCertificate.makePEM(names: names, key: key, validity: 1_800_000_000...1_900_000_000)
        )
        return try #require(IssuedCertificate(name: name, chain: pem, key: key, account: "a"))
    }

    private func tls(_ automatic: [String], _ issued: IssuedCertificates, files: [CertificateFiles] = []) throws
        -> ListenerTLS
    {
        let configured = Listener.TLS(
            certificates: files,
            acmeNames: automatic,
            minimumVersion: .version12,
            ciphers: TLSCiphers.mozillaIntermediate,
            handshakeLimits: .defaults
        )
        return try ListenerTLS(configured, issuedCertificates: issued)
    }

    @Test func listener_serves_issued_certificates_and_placeholders_for_the_rest() throws {
        let issued = IssuedCertificates()
        let tls = try self.tls(["a.test", "b.test"], issued)
        #expect(tls.identities.map(\.coveredNames) == [["a.test", "b.test"]])
        #expect(tls.namesNeedingACME == ["a.test", "b.test"])
        let before = tls.snapshot.context
        try tls.load()
        #expect(tls.snapshot.context === before, "sessions of clients stay valid")
        var published = CertificateIssuanceStateMachine.ServedCertificateState()
        published.certificates["b.test"] = try self.certificate("b.test")
        #expect(!tls.hasOutdatedACMECertificates)
        #expect(issued.replaceCertificates(with: published) == [])
        #expect(tls.hasOutdatedACMECertificates)
        try tls.load()
        #expect(tls.identities.map(\.coveredNames) == [["b.test"], ["a.test"]])
        #expect(tls.snapshot.context !== before)
    }

    @Test func listener_without_names_uses_a_self_signed_certificate() throws {
        #expect(try self.tls([], IssuedCertificates()).identities.map(\.coveredNames) == [["localhost"]])
    }

    @Test func old_certificate_is_served_until_one_for_the_new_names_is_issued() throws {
        let issued = IssuedCertificates()
        let tls = try self.tls(["a.test b.test c.test"], issued)
        #expect(tls.namesNeedingACME == ["a.test b.test c.test"])
        var published = CertificateIssuanceStateMachine.ServedCertificateState()
        published.certificates["a.test b.test"] = try self.certificate("a.test b.test")
        _ = issued.replaceCertificates(with: published)
        try tls.load()
        #expect(tls.identities.map(\.coveredNames) == [["a.test", "b.test"], ["c.test"]])
        published.certificates["a.test b.test c.test"] = try self.certificate("a.test b.test c.test")
        _ = issued.replaceCertificates(with: published)
        try tls.load()
        #expect(tls.identities.map(\.coveredNames) == [["a.test", "b.test", "c.test"]])
    }

    @Test func invalid_certificate_is_reported_and_the_previous_one_kept() throws {
        let issued = IssuedCertificates()
        let good = try self.certificate("a.test")
        var bad = good
        bad.key = try self.certificate("a.test").key
        var published = CertificateIssuanceStateMachine.ServedCertificateState()
        published.certificates["a.test"] = good
        _ = issued.replaceCertificates(with: published)
        published.certificates["a.test"] = bad
        #expect(issued.replaceCertificates(with: published) == ["a.test"])
        #expect(issued.identities(for: ["a.test"]).map(\.notAfter) == [1_900_000_000])
    }

    @Test func tls_alpn_validation_gets_only_the_challenge_certificate() throws {
        let issued = IssuedCertificates()
        var published = CertificateIssuanceStateMachine.ServedCertificateState()
        published.keyAuthorizations["tls-alpn-01 a.test"] = "token.print"
        _ = issued.replaceCertificates(with: published)
        let challenge = try #require(try self.certificate(shownBy: issued, name: "a.test", protocol: "acme-tls/1"))
        // The extension's OID, its critical flag, and the hash in nested octet strings.
        let identifier: [UInt8] = [6, 8, 0x2B, 6, 1, 5, 5, 7, 1, 31, 1, 1, 0xFF, 4, 34, 4, 32]
        let text = challenge.map { String(UnicodeScalar($0)) }.joined()
        let wanted = (identifier + SHA256.hash(Array("token.print".utf8))).map { String(UnicodeScalar($0)) }.joined()
        #expect(text.contains(wanted))
        let usual = try self.certificate(shownBy: issued, name: "a.test", protocol: "http/1.1")
        #expect(usual != nil && usual != challenge)
        _ = issued.replaceCertificates(with: CertificateIssuanceStateMachine.ServedCertificateState())
        #expect(!issued.awaitsALPNChallenge && issued.alpnChallengeContext(for: "a.test") == nil)
    }

    /// Returns the DER certificate that a client receives.
    ///
    /// An ACME validation connection closes after the handshake.
    private func certificate(shownBy issued: IssuedCertificates, name: String, protocol: String) throws -> [UInt8]? {
        var settings = TLSConfiguration.makeClientConfiguration()
        settings.applicationProtocols = [`protocol`]
        settings.certificateVerification = .none
        let handler = try NIOSSLClientHandler(context: NIOSSLContext(configuration: settings), serverHostname: name)
        let (client, server) = (EmbeddedChannel(handler: handler), EmbeddedChannel())
        _ = try self.tls(["a.test"], issued).addTLSHandlers(in: server.pipeline.syncOperations)
        let address = try SocketAddress(ipAddress: "127.0.0.1", port: 443)
        for channel in [server, client] { channel.connect(to: address, promise: nil) }
        var isMoving = true
        while isMoving {
            isMoving = false
            for (from, to) in [(client, server), (server, client)] {
                while let bytes = try from.readOutbound(as: ByteBuffer.self) {
                    isMoving = true
                    try to.writeInbound(bytes)
                }
            }
        }
        defer {
            for channel in [server, client] {
                channel.close(promise: nil)
                // TLS shutdown waits a few seconds for the peer's close_notify, which never arrives here.
                channel.embeddedEventLoop.advanceTime(by: .minutes(1))
            }
        }
        #expect(server.isActive == (`protocol` != "acme-tls/1"))
        return try handler.peerCertificate?.toDERBytes()
    }

    private func responder(_ issued: IssuedCertificates, path: Route.Path? = nil) throws -> ACMEChallengeFilter {
        var listener = Listener(
            name: "plain",
            address: .ip("127.0.0.1", port: 80),
            routes: [Route(match: Route.Match(path: path), pool: 0)],
            limits: .defaults,
            timeouts: .defaults
        )
        let isRouted = listener.routes.contains(where: ACMEChallengeFilter.isChallengePathMatched(by:))
        let unused = ACMEChallengeFilter(issued, listener: listener, hasChallengeRoute: isRouted)
        #expect(unused == nil, "nothing is looked at where none are ordered")
        listener.servesACMEChallenges = true
        return try #require(ACMEChallengeFilter(issued, listener: listener, hasChallengeRoute: isRouted))
    }

    private func response(_ responder: ACMEChallengeFilter, _ path: String) -> String? {
        Array(path.utf8).withUnsafeBytes { responder.response(to: $0) }.map { String(decoding: $0.body, as: UTF8.self) }
    }

    @Test func an_https_listener_responds_only_to_the_challenges_of_pending_orders() throws {
        let yaml = """
            certificates: {acme_server: letsencrypt}
            listeners: {web: {address: "127.0.0.1:443", tls: {auto: [a.example]}, routes: [{respond: {body: ok}}]}}
            """
        let listener = try Configuration.load(yaml: yaml, file: "a") { _ in nil }.listeners[0]
        let issued = IssuedCertificates()
        var published = CertificateIssuanceStateMachine.ServedCertificateState()
        (published.keyAuthorizations, published.thumbprint) = (["0123456789abcdef": "pending"], "print")
        _ = issued.replaceCertificates(with: published)
        let filter = try #require(ACMEChallengeFilter(issued, listener: listener, hasChallengeRoute: false))
        #expect(self.response(filter, "/.well-known/acme-challenge/0123456789abcdef") == "pending")
        #expect(self.response(filter, "/.well-known/acme-challenge/another-token_0123") == nil)
    }

    @Test func http_challenges_precede_routes_unless_a_route_names_the_path() throws {
        let issued = IssuedCertificates()
        let path = "/.well-known/acme-challenge/"
        let (expected, other) = ("0123456789abcdef", "another-token_0123")
        let open = try self.responder(issued)
        #expect(self.response(open, path + expected) == nil)
        var published = CertificateIssuanceStateMachine.ServedCertificateState()
        published.keyAuthorizations[expected] = "an answer"
        published.thumbprint = "print"
        _ = issued.replaceCertificates(with: published)
        #expect(self.response(open, path + expected) == "an answer")
        #expect(self.response(open, path + other) == "\(other).print")
        for wrong in [
            "/", path, path + "short", path + "0123456789/bcdef", path + "0123456789<bcdef", "/x" + path + other,
            "\(path)0123456789.bcdef", "\(path)0123456789~bcdef", "\(path)0123456789%41def",
        ] {
            #expect(self.response(open, wrong) == nil, "\(wrong)")
        }
        let routed = try self.responder(issued, path: .prefix("/.well-known/acme-challenge"))
        #expect(self.response(routed, path + expected) == "an answer")
        #expect(self.response(routed, path + other) == nil)
    }
}

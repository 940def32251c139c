import Glibc
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Certificates
@testable import Harness
@testable import TLS

/// Clients whose certificates were revoked.
@Suite("Revoked certificates", .sockets)
struct TLSRevocationTests {
    private static let failures = #"apus_tls_handshake_failures_total{listener="web",reason="client_certificate"}"#

    private static let end =
        #"apus_tls_revocation_list_expiry_timestamp_seconds{listener="web",authority="CN=Test Authority"}"#

    private func isServed(_ client: OpenSSLClient) throws -> Bool {
        try? client.send(Request.get())
        return try unlessClosed { try client.response() }?.status == 200
    }

    @Test("a new CRL rejects a certificate at once, even on open connections and resumed sessions")
    func revoked() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let (good, bad) = (try testCA.issue("good", ""), try testCA.issue("bad", ""))
        let listener = """
            tls:
              certificates: [\(issued.yaml)]
              client_certificates: {ca: \(testCA.certificate), crl: \(try testCA.revoke())}
            """
        try await serve(.responding(), listener: listener, rest: #"admin: {address: "127.0.0.1:0"}"#) { node in
            func words(_ who: OpenSSLTestCA.Issued) -> [String] { ["-cert", who.certificate, "-key", who.key] }
            let session = "\(testCA.directory.path)/session"
            let first = try OpenSSLClient(node.port, words(bad) + ["-sess_out", session])
            #expect(try first.exchange(Request.get("/", "Connection: close")).status == 200)
            _ = try first.peer.waitForExit()
            let kept = try OpenSSLClient(node.port, words(bad))
            #expect(try kept.get()["connection"] != "close")
            _ = try testCA.revoke([bad])
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try kept.get()["connection"] != "close" {
                try #require(ContinuousClock.now < deadline, "the change is not noticed")
            }
            for version in ["-tls1_2", "-tls1_3"] {
                #expect(try !isServed(OpenSSLClient(node.port, words(bad) + [version])))
                #expect(try isServed(OpenSSLClient(node.port, words(good) + [version])))
            }
            #expect(try !isServed(OpenSSLClient(node.port, ["-sess_in", session])))
            try await node.until(Self.failures, is: 3)
            let now = Int(time(nil))
            #expect(try await (now - 3_600...now + 3_600).contains(node.metric(Self.end)))
        }
    }

    @Test("a CRL problem that rejects clients is logged at once and then hourly")
    func rejections() throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let own = try testCA.issue("a", "DNS:a.example")
        var configured = Listener.TLS(
            certificates: [CertificateFiles(certificatePath: own.certificate, privateKeyPath: own.key)],
            minimumVersion: .version12,
            ciphers: TLSCiphers.mozillaIntermediate,
            handshakeLimits: .defaults
        )
        let list = try testCA.revoke()
        configured.clientCertificates = .init(caFile: testCA.certificate, crlFile: list, areRequired: true)
        let (now, hour) = (Int(time(nil)), 3_600)
        let tls = try ListenerTLS(configured)
        #expect(tls.crlProblemsToLog(at: now) == [])
        let reported = tls.crlProblemsToLog(at: now + 2 * hour)
        #expect(reported.count == 1)
        #expect(reported.first?.hasPrefix("\(list): the CRL of CN=Test Authority expired on 2") == true, "\(reported)")
        #expect(tls.crlProblemsToLog(at: now + 3 * hour - 1) == [])
        #expect(tls.crlProblemsToLog(at: now + 3 * hour) == reported)
        // A reload reports the problem itself.
        let next = try ListenerTLS(configured, previous: tls)
        #expect(next.crlProblemsToLog(at: now + 3 * hour) == [])
        #expect(next.crlProblemsToLog(at: now) == [])
        #expect(next.crlProblemsToLog(at: now + 3 * hour) == reported)
    }

    @Test("validation reports CAs without a valid CRL, and invalid CRL files")
    func checks() throws {
        let (testCA, other) = (try OpenSSLTestCA(), try OpenSSLTestCA("Another"))
        defer {
            testCA.remove()
            other.remove()
        }
        func problems(_ path: String, of file: String, days: Int = 0) -> [ReferencedFileDiagnostic] {
            let now = Int(time(nil)) + days * 86_400
            return TLSFileValidator.problems(of: .crlFile(path, caFile: file), now: now, isStrict: true)
        }
        let list = try testCA.revoke()
        #expect(problems(list, of: testCA.certificate) == [])
        let late = problems(list, of: testCA.certificate, days: 1)
        #expect(late.count == 1 && late.first?.isWarning == false)
        let words = "\(list): the CRL of CN=Test Authority expired on 2"
        #expect(late.first?.message.hasPrefix(words) == true, "\(late)")
        let certificates = try testCA.directory.text(of: "ca.pem") + other.directory.text(of: "ca.pem")
        let both = problems(list, of: try testCA.directory.write("both", certificates))
        #expect(both.count == 1 && both.first?.isWarning == true)
        #expect(both.first?.message.hasPrefix("\(list): there is no CRL of CN=Another, ") == true, "\(both)")
        let wrongIssuer = problems(list, of: other.certificate)
        #expect(wrongIssuer.first?.message.hasSuffix("add that CA's certificate to the file") == true, "\(wrongIssuer)")
        let none = problems(testCA.certificate, of: testCA.certificate)
        #expect(none.first?.message.contains("contains no CRL") == true, "\(none)")
    }
}

import Base
import Glibc
import NIOCore
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Certificates
@testable import Harness
@testable import TLS

@Suite("Changed certificates", .sockets)
struct TLSReloadTests {
    private let expiry = #"apus_tls_certificate_expiry_timestamp_seconds{listener="web",certificate=""#

    @Test("a reload reads certificates anew, and connections stay")
    func reload() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("one", "DNS:a.example")
        let listener = "tls: {certificates: [\(issued.yaml)]}"
        try await serve(.responding(), listener: listener) { node in
            let client = try OpenSSLClient(node.port)
            #expect(try client.get().status == 200)
            _ = try testCA.issue("one", "DNS:a.example", subject: "/CN=two")
            await node.reloadUnchanged()
            #expect(try OpenSSLClient.certificate(node.port, name: "a.example") == "two")
            #expect(try client.get().status == 200)
        }
    }

    @Test("files that change are noticed without a reload, and connections stay")
    func change() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("one", "DNS:a.example")
        let listener = "tls: {certificates: [\(issued.yaml)]}"
        try await serve(.responding(), listener: listener, rest: #"admin: {address: "127.0.0.1:0"}"#) { node in
            let client = try OpenSSLClient(node.port)
            #expect(try client.get().status == 200)
            #expect(try await node.metric(expiry + issued.certificate + "\"}") > 1_700_000_000)
            _ = try testCA.issue("one", "DNS:a.example", subject: "/CN=two")
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try OpenSSLClient.certificate(node.port, name: "a.example") != "two" {
                try #require(ContinuousClock.now < deadline, "the change is not noticed")
            }
            #expect(try client.get().status == 200)
        }
    }

    @Test("a listener gets TLS by a reload, and loses it by another")
    func listenerChanges() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("one", "DNS:a.example")
        let backend = try Backend.responding()
        func yaml(_ tls: String) -> String {
            """
            listeners:
              web: {address: "127.0.0.1:0", pool: main\(tls)}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        }
        try await serve(yaml: yaml(""), stopping: [backend]) { node in
            let plain = try node.client()
            #expect(try plain.get().status == 200)
            try await node.reload(yaml(", tls: {certificates: [\(issued.yaml)]}"))
            let secure = try OpenSSLClient(node.port)
            #expect(try secure.get().status == 200)
            #expect(try plain.get().status == 200)
            try await node.reload(yaml(""))
            #expect(try node.get().status == 200)
            #expect(try secure.get().status == 200)
            #expect(backend.requests.map { $0["x-forwarded-proto"] } == ["http", "https", "http", "http", "https"])
        }
    }

    @Test("a reload with an invalid certificate is rejected and changes nothing")
    func badReload() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("one", "DNS:a.example")
        let listener = "tls: {certificates: [\(issued.yaml)]}"
        try await serve(.responding(), listener: listener) { node in
            _ = try testCA.directory.write("one.pem", "nonsense")
            await node.reloadUnchanged()
            let client = try OpenSSLClient(node.port, ["-CAfile", testCA.certificate, "-verify_return_error"])
            #expect(try client.get().status == 200)
        }
    }

    @Test("files read for a reload take effect only when applied")
    func readFirst() throws {
        let (one, two) = (try OpenSSLTestCA("One"), try OpenSSLTestCA("Two"))
        defer {
            one.remove()
            two.remove()
        }
        var configured = Pool.TLS.defaults
        configured.caFile = one.certificate
        let tls = try BackendTLS(configured)
        let context = tls.context
        let same = try tls.readTLSFiles()
        #expect(!tls.apply(same) && tls.context === context)
        rename(two.certificate, one.certificate)
        let read = try tls.readTLSFiles()
        #expect(tls.context === context)
        #expect(tls.apply(read) && tls.context !== context)
    }

    @Test("an invalid file is reported once, on the second check, and the old certificate stays in use")
    func badFile() throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let one = try testCA.issue("one", "DNS:a.example")
        let files = CertificateFiles(certificatePath: one.certificate, privateKeyPath: one.key)
        let tls = try ListenerTLS(
            Listener.TLS(
                certificates: [files],
                minimumVersion: .version12,
                ciphers: TLSCiphers.mozillaIntermediate,
                handshakeLimits: .defaults
            )
        )
        let context = tls.snapshot.context
        #expect(tls.reloadIfChanged() == .none)
        let whole = try testCA.directory.text(of: "one.pem")
        _ = try testCA.directory.write("one.pem", String(whole.prefix(200)))
        #expect(tls.reloadIfChanged() == .none)
        guard case .rejected(let reason) = tls.reloadIfChanged() else {
            Issue.record("nobody is told")
            return
        }
        #expect(reason.hasPrefix("\(one.certificate): contains no PEM certificate"))
        #expect(tls.reloadIfChanged() == .none)
        #expect(tls.snapshot.context === context)
        // The same certificate again: sessions stay valid.
        _ = try testCA.directory.write("one.pem", whole)
        #expect(tls.reloadIfChanged() == .reloaded)
        #expect(tls.snapshot.context === context)
        // Replace the key and then the certificate, with a check in between.
        let two = try testCA.issue("two", "DNS:a.example")
        rename(two.key, one.key)
        #expect(tls.reloadIfChanged() == .none)
        rename(two.certificate, one.certificate)
        #expect(tls.reloadIfChanged() == .reloaded)
        #expect(tls.snapshot.context !== context)
        #expect(tls.reloadIfChanged() == .none)
    }
}

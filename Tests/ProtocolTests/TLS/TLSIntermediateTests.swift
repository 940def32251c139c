import Base
import TestTraits
import Testing

@testable import Harness

@Suite("An intermediate CA trusted without its root", .sockets)
struct TLSIntermediateTests {
    /// Calls `body` with two intermediate CAs of the same root.
    private func certified(_ body: (_ trusted: OpenSSLTestCA, _ other: OpenSSLTestCA) async throws -> Void) async throws
    {
        let root = try OpenSSLTestCA("Root")
        let (trusted, other) = (try OpenSSLTestCA("Trusted", under: root), try OpenSSLTestCA("Other", under: root))
        defer { for testCA in [root, trusted, other] { testCA.remove() } }
        try await body(trusted, other)
    }

    /// Returns a certificate chained with that of its CA.
    private func chained(_ issued: OpenSSLTestCA.Issued, _ testCA: OpenSSLTestCA) throws -> OpenSSLTestCA.Issued {
        let texts = try [issued.certificate, testCA.certificate].map { path in
            String(
                decoding: try FileContents(path: path, maxSize: 1 << 20, requiresRegularFile: true).bytes,
                as: UTF8.self
            )
        }
        return OpenSSLTestCA.Issued(
            certificate: try testCA.directory.write("chain.pem", texts.joined()),
            key: issued.key
        )
    }

    @Test(
        "only its clients are accepted, with or without the intermediate in their chain",
        arguments: ["required", "optional"]
    )
    func clients(mode: String) async throws {
        try await certified { trusted, other in
            let own = try trusted.issue("a", "DNS:a.example")
            let listener = """
                tls:
                  certificates: [\(own.yaml)]
                  client_certificates: {ca: \(trusted.certificate), mode: \(mode)}
                """
            let good = try trusted.issue("good", "")
            try await serve(.responding(), listener: listener) { node in
                for version in ["-tls1_2", "-tls1_3"] {
                    func response(_ shown: OpenSSLTestCA.Issued, _ more: [String] = []) throws -> Int {
                        let words = [version, "-cert", shown.certificate, "-key", shown.key] + more
                        return try OpenSSLClient(node.port, words).get().status
                    }
                    #expect(try response(good) == 200)
                    #expect(try response(good, ["-cert_chain", trusted.certificate]) == 200)
                    let untrusted = try other.issue("stranger", "")
                    let server = try trusted.issue("server", "", usage: "serverAuth")
                    let late = try trusted.issue("late", seconds: -60)
                    for bad in [untrusted, server, late] {
                        #expect(try unlessClosed { try response(bad) } == nil, "\(bad.certificate)")
                    }
                    #expect(try unlessClosed { try response(untrusted, ["-cert_chain", other.certificate]) } == nil)
                }
            }
        }
    }

    @Test("verify_depth limits the chain length of clients and backends", arguments: [0, 1])
    func depth(_ depth: Int) async throws {
        let root = try OpenSSLTestCA("Root")
        let middle = try OpenSSLTestCA("Middle", under: root)
        defer { for testCA in [root, middle] { testCA.remove() } }
        let own = try root.issue("a", "DNS:a.example")
        let (near, far) = (try root.issue("near", ""), try middle.issue("far", ""))
        let listener = """
            tls:
              certificates: [\(own.yaml)]
              client_certificates: {ca: \(root.certificate), verify_depth: \(depth)}
            """
        try await serve(.responding(), listener: listener) { node in
            func status(_ shown: OpenSSLTestCA.Issued, above: OpenSSLTestCA) -> Int? {
                let words = ["-cert", shown.certificate, "-key", shown.key, "-cert_chain", above.certificate]
                return try? OpenSSLClient(node.port, words).get().status
            }
            #expect(status(near, above: root) == 200)
            #expect(status(far, above: middle) == (depth == 1 ? 200 : nil))
        }
        let backend = try NginxTLSBackend(try chained(try middle.issue("backend", "IP:127.0.0.1"), middle))
        defer { backend.stop() }
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["\(backend.address)"], tls: {ca: \(root.certificate), verify_depth: \(depth)}}}
            """
        let status = try await serve(yaml: yaml) { try $0.get().status }
        #expect(status == (depth == 1 ? 200 : 502))
    }

    @Test("backends are verified against it and by name or address")
    func backends() async throws {
        try await certified { trusted, other in
            for (testCA, names, name, status) in [
                (trusted, "DNS:app.example", "app.example", 200), (trusted, "DNS:app.example", "b.example", 502),
                (trusted, "IP:127.0.0.1", "", 200), (trusted, "DNS:app.example", "", 502),
                (trusted, "IP:127.0.0.1", "localhost", 502), (other, "DNS:app.example", "app.example", 502),
            ] {
                let issued = try chained(try testCA.issue("backend", names), testCA)
                let backend = try NginxTLSBackend(issued)
                defer { backend.stop() }
                let tls = "{ca: \(trusted.certificate)\(name.isEmpty ? "" : ", server_name: \(name)")}"
                let yaml = """
                    listeners: {web: {address: "127.0.0.1:0", pool: main}}
                    pools: {main: {backends: ["\(backend.address)"], tls: \(tls)}}
                    """
                try await serve(yaml: yaml) { node in
                    let response = try node.get()
                    #expect(response.status == status, "\(names) for \(name)")
                }
            }
        }
    }
}

import TestTraits
import Testing

@testable import Harness

@Suite("Listeners with strict_sni", .sockets)
struct TLSStrictNameTests {
    private func refused(_ count: Int, at node: RunningNode) async throws {
        try await node.until(
            #"apus_tls_handshake_failures_total{listener="web",reason="unrecognized_name"}"#,
            is: count
        )
    }

    @Test("a client with an unknown SNI name gets no certificate", arguments: [1, 2])
    func names(certificates: Int) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = [
            try testCA.issue("a", "DNS:a.example,DNS:*.a.example"), try testCA.issue("b", "DNS:b.example"),
        ]
        let list = issued.prefix(certificates).map(\.yaml).joined(separator: ", ")
        let admin = #"admin: {address: "127.0.0.1:0"}"#
        try await serve(.responding(), listener: "tls: {strict_sni: true, certificates: [\(list)]}", rest: admin) {
            node in
            #expect(try OpenSSLClient.certificate(node.port, name: "A.example") == "a")
            #expect(try OpenSSLClient.certificate(node.port, name: "x.a.example") == "a")
            for (count, name) in ["c.example", "y.x.a.example", nil].enumerated() {
                let report = try OpenSSLClient.report(node.port, name: name)
                #expect(report.contains("no peer certificate available"), "\(report)")
                try await refused(count + 1, at: node)
            }
        }
    }

    @Test("a client without SNI gets the IP address certificate, if there is one")
    func addresses() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("address", "DNS:a.example,IP:127.0.0.1")
        try await serve(.responding(), listener: "tls: {strict_sni: true, certificates: [\(issued.yaml)]}") { node in
            let name = try OpenSSLClient.certificate(node.port, name: nil)
            #expect(name == "address")
        }
    }
}

import TestSupport
import TestTraits
import Testing

@testable import Harness

/// Runs the same exchanges on connections that stay on one thread, move between threads, and are relayed.
@Suite(.sockets) struct BorrowedConnectionTests {
    enum Path: CaseIterable { case local, localTLS, handedOver, relayed }

    /// Responds with the request's target, and misbehaves as that says.
    private static func respond(on connection: BackendConnection) throws {
        while let target = try connection.request()?.target, target != "/drop" {
            try connection.send(RawResponse.ok(target) + (target == "/surplus" ? RawResponse.ok("stray") : ""))
            if target == "/close" { connection.finish() }
        }
    }

    @Test(arguments: Path.allCases)
    func reuse_early_closes_and_surplus_data(path: Path) async throws {
        let (backend, ca) = (try Backend { try Self.respond(on: $0) }, try OpenSSLTestCA())
        defer { ca.remove() }
        let certificate = try ca.issue("backend", "DNS:app")
        // A TCP listener of the same node adds TLS to the scripted backend.
        func yaml(port: Int) -> String {
            let usesTLS = path == .localTLS || path == .relayed
            return """
                listeners:
                  web: {address: "127.0.0.1:0", pool: main}
                  tls: {address: "127.0.0.2:0", protocol: tcp, tls: {certificates: [\(certificate.yaml)]}, pool: plain}
                node: {name: test-node, threads: \(path == .local || path == .localTLS ? 1 : 4), state_directory: /nonexistent}
                pools:
                  plain: {backends: ["\(backend.address)"]}
                  main:
                    backends: [{address: "\(usesTLS ? "127.0.0.2:\(port)" : backend.address)", max_connections: 1}]
                    \(usesTLS ? "tls: {verify: false}" : "")
                """
        }
        try await serve(yaml: yaml(port: 1), stopping: [backend]) { node in
            if case .ip(_, let port) = node.endpoint("tls") { try await node.reload(yaml(port: port)) }
            let clients = try (0..<4).map { _ in try node.client() }
            func post(_ target: String, from client: Int) throws -> Message {
                try clients[client % 4].exchange("POST \(target) HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx")
            }
            for client in 0..<8 { #expect(try post("/\(client)", from: client).text == "/\(client)") }
            #expect(backend.record.now.connections == 1)
            for (round, fault) in ["/surplus", "/close", "/drop"].enumerated() {
                #expect(try post(fault, from: 1).status == (fault == "/drop" ? 502 : 200))
                try backend.record.wait("the connection's end") { $0.ended.contains(round) }
                for client in 2..<4 { #expect(try post("/next", from: client).text == "/next") }
                #expect(backend.record.now.connections == round + 2)
            }
            #expect(backend.requests.count == 17)
        }
    }
}

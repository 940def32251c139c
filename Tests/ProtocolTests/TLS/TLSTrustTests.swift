import Glibc
import TestTraits
import Testing

@testable import Harness

/// Existing connections after the trusted CAs change.
@Suite("Changed trust", .sockets)
struct TLSTrustTests {
    /// A CA with server and client certificates, and a second CA to replace it.
    private struct Trust {
        let testCA: OpenSSLTestCA
        let other: OpenSSLTestCA
        let issued: OpenSSLTestCA.Issued
        let clientIdentity: OpenSSLTestCA.Issued

        init() throws {
            testCA = try OpenSSLTestCA()
            other = try OpenSSLTestCA("Another")
            issued = try testCA.issue("a", "DNS:a.example")
            clientIdentity = try testCA.issue("client", "DNS:client.example")
        }

        /// Overwrites the first CA's file with the second CA.
        func change() { rename(other.certificate, testCA.certificate) }

        func remove() {
            testCA.remove()
            other.remove()
        }
    }

    @Test("client connections close after their next response when a reload changes client authentication")
    func clients() async throws {
        let trust = try Trust()
        defer { trust.remove() }
        let (testCA, issued, clientIdentity) = (trust.testCA, trust.issued, trust.clientIdentity)
        let backend = try Backend.responding()
        func yaml(_ more: String) -> String {
            """
            listeners:
              web: {address: "127.0.0.1:0", pool: main, tls: {certificates: [\(issued.yaml)]\(more)}}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        }
        func isLast(_ client: OpenSSLClient, status: Int = 200) throws -> Bool {
            let response = try client.get()
            #expect(response.status == status)
            return response["connection"] == "close"
        }
        try await serve(yaml: yaml(""), stopping: [backend]) { node in
            let first = try OpenSSLClient(node.port)
            #expect(try !isLast(first))
            let clientAuthYAML = yaml(", client_certificates: {ca: \(testCA.certificate)}")
            try await node.reload(clientAuthYAML)
            #expect(try isLast(first, status: 421))
            let second = try OpenSSLClient(
                node.port,
                ["-cert", clientIdentity.certificate, "-key", clientIdentity.key]
            )
            #expect(try !isLast(second))
            try await node.reload(clientAuthYAML)
            #expect(try !isLast(second))
            // A new server certificate does not affect client authentication.
            _ = try testCA.issue("a", "DNS:a.example")
            await node.reloadUnchanged()
            #expect(try !isLast(second))
            trust.change()
            await node.reloadUnchanged()
            #expect(try isLast(second))
            // Existing connections stay when client certificates are no longer requested.
            let optional = yaml(", client_certificates: {ca: \(testCA.certificate), mode: optional}")
            try await node.reload(optional)
            let third = try OpenSSLClient(node.port)
            #expect(try !isLast(third))
            try await node.reload(yaml(""))
            #expect(try !isLast(third))
        }
    }

    @Test("client connections close when the CA file changes without a reload")
    func clientsWithoutReload() async throws {
        let trust = try Trust()
        defer { trust.remove() }
        let (testCA, issued, clientIdentity) = (trust.testCA, trust.issued, trust.clientIdentity)
        let listener = """
            tls:
              certificates: [\(issued.yaml)]
              client_certificates: {ca: \(testCA.certificate)}
            """
        try await serve(.responding(), listener: listener) { node in
            let client = try OpenSSLClient(
                node.port,
                ["-cert", clientIdentity.certificate, "-key", clientIdentity.key]
            )
            #expect(try client.get()["connection"] != "close")
            trust.change()
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try client.get()["connection"] != "close" {
                try #require(ContinuousClock.now < deadline, "the change is not noticed")
            }
        }
    }

    /// Runs a node that keeps connections to nginx, which asks for a certificate.
    private func kept(
        _ body: (RunningNode, OpenSSLTestCA, () throws -> Message) async throws -> Void
    ) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let clients = try OpenSSLTestCA("Clients")
        defer { clients.remove() }
        let demand = "ssl_client_certificate \(clients.certificate); ssl_verify_client on;"
        let backend = try NginxTLSBackend(try testCA.issue("backend", "DNS:app.example"), demand)
        defer { backend.stop() }
        let clientIdentity = try clients.issue("mine", "DNS:one.example")
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            pools:
              main:
                backends: ["\(backend.address)"]
                tls:
                  ca: \(testCA.certificate)
                  server_name: app.example
                  certificate: \(clientIdentity.certificate)
                  key: \(clientIdentity.key)
            """
        try await serve(yaml: yaml) { node in
            let client = try node.client()
            let first = try client.get()
            #expect(first.status == 200 && first.text.hasSuffix("|CN=mine"))
            #expect(try client.get().text == first.text, "the connection is kept")
            // The connection's number comes first.
            func get() throws -> Message {
                let response = try client.get()
                #expect(response.text.split(separator: "|").first != first.text.split(separator: "|").first)
                return response
            }
            try await body(node, clients, get)
        }
    }

    @Test("backends see a changed client certificate after a reload")
    func identity() async throws {
        try await kept { node, clients, get in
            _ = try clients.issue("mine", "DNS:one.example", subject: "/CN=rotated")
            await node.reloadUnchanged()
            #expect(try get().text.hasSuffix("|CN=rotated"))
        }
    }

    @Test("backend connections are reopened after the CA changes", arguments: [true, false])
    func backends(reloads: Bool) async throws {
        let testCA = try OpenSSLTestCA()
        let other = try OpenSSLTestCA("Another")
        defer {
            testCA.remove()
            other.remove()
        }
        let backend = try NginxTLSBackend(try testCA.issue("backend", "DNS:app.example"))
        defer { backend.stop() }
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            pools:
              main:
                backends: ["\(backend.address)"]
                tls: {ca: \(testCA.certificate), server_name: app.example}
            """
        try await serve(yaml: yaml) { node in
            let client = try node.client()
            #expect(try client.get().status == 200)
            rename(other.certificate, testCA.certificate)
            if reloads { await node.reloadUnchanged() }
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try client.get().status == 200 {
                try #require(!reloads && ContinuousClock.now < deadline, "kept connections serve on")
            }
            #expect(try client.get()["proxy-status"]?.contains("error=tls_certificate_error") == true)
        }
    }
}

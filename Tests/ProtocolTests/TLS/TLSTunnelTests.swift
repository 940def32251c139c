import TestTraits
import Testing

@testable import Harness

@Suite("WebSockets over TLS", .sockets)
struct TLSTunnelTests {
    /// nginx speaks TLS in front of the backend.
    private static func proxying(to backend: Backend) -> String {
        """
        location /ws {
            proxy_pass http://\(backend.address);
            proxy_http_version 1.1;
            proxy_set_header Upgrade $http_upgrade;
            proxy_set_header Connection upgrade;
        }
        """
    }

    @Test("client and backend can both use TLS")
    func bothSides() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let backend = try Backend.echoing()
        let secured = try NginxTLSBackend(issued, Self.proxying(to: backend))
        defer { secured.stop() }
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main, tls: {certificates: [\(issued.yaml)]}}
            pools:
              main: {backends: ["\(secured.address)"], tls: {ca: \(testCA.certificate), server_name: a.example}}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try OpenSSLClient(node.port)
            defer { client.stop() }
            try client.send(WebSocket.request("/ws"))
            let socket = try WebSocket.opened(on: client.peer.stream)
            for count in [5, 200_000] {
                let frame = WebSocket.Frame(kind: .binary, payload: Array(repeating: 7, count: count))
                try socket.send(frame)
                #expect(try socket.next() == frame)
            }
            try socket.send(.init(kind: .close, payload: []))
            #expect(try socket.next() == .init(kind: .close, payload: []))
            // openssl ends when the connection does.
            #expect(try client.peer.stream.readToEnd().isEmpty)
            try backend.record.wait("the backend's connection to end") { $0.ended == [0] }
        }
    }
}

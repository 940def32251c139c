import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Coalesced datagrams", .sockets)
struct JoinedDatagramTests {
    /// Lets one call send several datagrams of this size.
    private static func split(_ socket: DatagramSocket, size: CInt) {
        TestSocket.set(103, to: size, level: CInt(IPPROTO_UDP), on: socket.descriptor)
    }

    @Test("datagrams arrive separately in both directions")
    func joined() async throws {
        let backend = try DatagramSocket()
        let yaml = """
            listeners:
              dns: {address: "127.0.0.1:0", protocol: udp, pool: main}
            pools:
              main: {backends: ["127.0.0.1:\(backend.port)"]}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml) { node in
            try await node.untilReady()
            let client = try node.datagramClient()
            Self.split(client, size: 100)
            let parts = (0..<9).map { String(repeating: "\($0)", count: 100) } + ["the end"]
            try client.send(parts.joined())
            var last = try backend.receiveFrom()
            var received = [last.text]
            while received.count < parts.count {
                last = try backend.receiveFrom()
                received.append(last.text)
            }
            #expect(received == parts)
            Self.split(backend, size: 100)
            backend.send(parts.joined(), to: last.sender, size: last.senderSize)
            #expect(try parts.map { _ in try client.receive() } == parts)
            #expect(try await node.metric(#"apus_udp_datagrams_total{listener="dns",direction="in"}"#) == parts.count)
            #expect(try await node.metric(#"apus_udp_datagrams_total{listener="dns",direction="out"}"#) == parts.count)
        }
    }
}

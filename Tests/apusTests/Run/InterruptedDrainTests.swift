import Base
import FoundationEssentials
import Glibc
import TestTraits
import Testing

@Suite("A drain that ends before its clients", .sockets, .timeLimit(.minutes(3)), DedicatedThreadsTrait.blocking)
final class InterruptedDrainTests {
    private struct NoDirectory: Error {}

    private let directory: PrivateTemporaryDirectory
    private let backend: LoopbackSocket

    init() throws {
        self.backend = try LoopbackSocket.listening()
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        self.directory = directory
    }

    /// Starts a node, and connects a client to it.
    private func start(drain: String) throws -> (node: RunningProgram, client: LoopbackSocket) {
        let file = "\(self.directory.path)/apus.yaml"
        try """
        node: {threads: 1, state_directory: \(self.directory.path)}
        admin: {address: "unix:\(self.directory.path)/admin.sock"}
        drain: {\(drain)}
        log: {access: stdout}
        listeners: {web: {address: "127.0.0.1:0", pool: web}}
        pools: {web: {backends: ["\(self.backend.address)"]}}
        """.write(toFile: file, atomically: false, encoding: .utf8)
        let node = try RunningProgram(["run", file])
        try node.untilLine(with: "started")
        let ports = node.lines.compactMap { $0.firstMatch(of: /:([0-9]+) listener=web/).flatMap { Int($0.1) } }
        return (node, try LoopbackSocket.connected(toPort: try #require(ports.first)))
    }

    @Test("the deadline warns about a connection that has no request in flight")
    func incompleteHeaders() throws {
        let (node, client) = try self.start(drain: "notice: 0s, deadline: 100ms")
        client.send("GET / HTTP/1.1\r\nHost: test\r\n\r\nGET / HTTP/1.1\r\n")
        let upstream = try self.backend.accept()
        defer { withExtendedLifetime((client, upstream)) {} }
        try upstream.read(through: "\r\n\r\n")
        upstream.send("HTTP/1.1 204 No Content\r\n\r\n")
        try client.read(through: "\r\n\r\n")
        node.send(SIGTERM)
        #expect(node.untilEnded() == 0)
        let warning = try #require(node.lines.first { $0.contains("drain deadline passed") })
        #expect(warning.contains("connections=1 in_flight=0"))
    }

    @Test(
        "a second Ctrl-C resets and logs a truncated response",
        arguments: ["notice: 1h", "notice: 0s, deadline: 1h"]
    )
    func secondInterrupt(drain: String) throws {
        let (node, client) = try self.start(drain: drain)
        client.send("GET / HTTP/1.0\r\nHost: test\r\n\r\n")
        let upstream = try self.backend.accept()
        defer { withExtendedLifetime((client, upstream)) {} }
        try upstream.read(through: "\r\n\r\n")
        upstream.send("HTTP/1.1 200 OK\r\n\r\nfirst half")
        try client.read(through: "first half")
        node.send(SIGINT)
        try node.untilLine(with: "draining")
        node.send(SIGINT)
        #expect(node.untilEnded() == 130)
        var byte: UInt8 = 0
        let error = recv(client.descriptor, &byte, 1, 0) < 0 ? errno : 0
        #expect(error == ECONNRESET)
        #expect(node.lines.contains { $0.contains("second SIGINT") && $0.contains("in_flight=1") })
        #expect(node.lines.contains { $0.contains(#""reason":"shutdown""#) })
    }
}

import Base
import FoundationEssentials
import Glibc
import Testing

/// Holds a host's sockets as systemd does, and runs instances that share them but do not gossip.
final class SocketActivatedHost {
    let directory: PrivateTemporaryDirectory
    let web: LoopbackSocket
    let health: LoopbackSocket
    private let backend: LoopbackSocket

    /// A request that stays in flight until the test finishes it.
    struct PendingRequest {
        let client: LoopbackSocket
        let upstream: LoopbackSocket

        func finish() throws {
            self.upstream.send("HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
            #expect(try self.client.status() == 200)
        }
    }

    private struct NoDirectory: Error {}

    init() throws {
        guard let directory = PrivateTemporaryDirectory() else { throw NoDirectory() }
        (self.web, self.health, self.backend) = try (.listening(), .listening(), .listening())
        self.directory = directory
    }

    /// The configuration of an instance, which responds to `/` with 200 plus its number.
    func configuration(_ instance: Int, maxConnections: Int = 100, notice: String = "0s") -> String {
        """
        node: {name: lb, threads: 1, state_directory: \(self.directory.path), max_connections: \(maxConnections)}
        health: {socket: health}
        admin: {address: "unix:\(self.directory.path)/admin.sock"}
        drain: {notice: \(notice), deadline: 1h}
        pools: {web: {backends: ["\(self.backend.address)"], timeouts: {response: 1h}}}
        listeners:
          web:
            socket: http
            routes: [{match: {path_prefix: /pending}, pool: web}, {respond: {status: \(200 + instance)}}]

        """
    }

    /// Starts an instance and waits until it has started; `extraSockets` get the name `extra`.
    func start(_ instance: Int, _ yaml: String? = nil, extraSockets: [LoopbackSocket] = []) throws -> RunningProgram {
        let file = "\(self.directory.path)/\(instance).yaml"
        try (yaml ?? self.configuration(instance)).write(toFile: file, atomically: false, encoding: .utf8)
        let program = try RunningProgram(
            ["run", file, "--instance", "\(instance)"],
            environment: ["LISTEN_FDNAMES=\(String(repeating: "extra:", count: extraSockets.count))http:health"],
            sockets: (extraSockets + [self.web, self.health]).map(\.descriptor)
        )
        try program.untilLine(with: "started")
        return program
    }

    /// Runs a command against an instance's admin API.
    func run(_ command: String, on instance: Int = 1) throws -> (status: Int32, output: String) {
        let admin = "unix:\(self.directory.path)/admin\(instance > 1 ? "-\(instance)" : "").sock"
        let program = try RunningProgram(command.split(separator: " ").map(String.init) + ["--admin", admin])
        return (program.untilEnded(), program.lines.joined(separator: "\n"))
    }

    func beginRequest() throws -> PendingRequest {
        PendingRequest(client: try self.web.request("/pending"), upstream: try self.backend.accept())
    }

    /// Waits for ten consecutive responses with a status, which therefore does not depend on the accepting instance.
    func waitForStatus(_ status: Int, on socket: LoopbackSocket, path: String = "/readyz") throws {
        var streak = 0
        for _ in 0..<3_000 where streak < 10 {
            streak = try socket.request(path).status() == status ? streak + 1 : 0
            usleep(20_000)
        }
        try #require(streak == 10, "the status does not settle on \(status)")
    }
}

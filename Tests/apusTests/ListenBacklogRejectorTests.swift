import Glibc
import TestSupport
import TestTraits
import Testing

@testable import Demo
@testable import apus

@Suite("Clients of a host whose instances cannot start", .sockets, DedicatedThreadsTrait.blocking)
struct ListenBacklogRejectorTests {
    /// Returns a socket listening on an ephemeral port, and its address.
    private func listener() throws -> (socket: CInt, address: sockaddr_in) {
        let listener = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
        var size = socklen_t(MemoryLayout<sockaddr_in>.size)
        let isOpen = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(listener, $0, size) == 0 && listen(listener, 16) == 0 && getsockname(listener, $0, &size) == 0
            }
        }
        try #require(isOpen)
        return (listener, address)
    }

    /// Connects and sends a string.
    private func client(_ address: sockaddr_in, saying text: String) throws -> CInt {
        let client = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
        var timeout = timeval(tv_sec: 90, tv_usec: 0)
        setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
        var address = address
        let isConnected = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                connect(client, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
        try #require(isConnected && send(client, text, text.utf8.count, 0) == text.utf8.count)
        return client
    }

    /// Reads from a connection until it closes.
    private func response(to client: CInt) -> String {
        defer { close(client) }
        var (response, buffer) = ([UInt8](), [UInt8](repeating: 0, count: 4_096))
        while true {
            let count = recv(client, &buffer, buffer.count, 0)
            let code = count < 0 ? errno : 0
            #expect(code != EAGAIN, "the connection was not closed")
            if count > 0 { response += buffer.prefix(count) } else if code != EINTR { break }
        }
        return String(decoding: response, as: UTF8.self)
    }

    @Test("HTTP clients get 503, and other clients are disconnected")
    func refused() throws {
        let (listener, address) = try self.listener()
        defer { close(listener) }
        let silent = try self.client(address, saying: "")
        let web = try self.client(address, saying: "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        let secure = try self.client(address, saying: "\u{16}\u{3}\u{1}")
        ListenBacklogRejector([listener]).rejectQueuedClients()
        let response = self.response(to: web)
        #expect(response.hasPrefix("HTTP/1.1 503 Service Unavailable\r\n"))
        let parts = response.split(separator: "\r\n\r\n", maxSplits: 1)
        #expect(parts.last?.utf8.count == 23 && parts.first?.contains("Content-Length: 23\r\n") == true)
        #expect(self.response(to: secure).isEmpty)
        #expect(self.response(to: silent).isEmpty)
    }

    @Test("a node with an invalid configuration responds to queued clients before it exits")
    func refusedConfiguration() throws {
        let (listener, address) = try self.listener()
        let web = try self.client(address, saying: "GET / HTTP/1.1\r\n\r\n")
        defer { close(listener) }
        let words = "exec \(try RunningDemo.program()) run /nowhere/apus.yaml"
        let process = self.run("export LISTEN_FDS=1 LISTEN_PID=$$; \(words)", passing: listener)
        #expect(process == 78)
        #expect(self.response(to: web).hasPrefix("HTTP/1.1 503 "))
    }

    /// Runs a script in a shell that has a socket as descriptor 3, where systemd passes the first one; returns its exit status.
    private func run(_ script: String, passing socket: CInt) -> CInt {
        let words = ["sh", "-c", script]
        var argv: [UnsafeMutablePointer<CChar>?] = words.map { strdup($0) } + [nil]
        defer { argv.forEach { free($0) } }
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_adddup2(&actions, socket, 3)
        var (pid, status) = (pid_t(0), CInt(0))
        let code = ProcessSpawner.spawn(&actions, closingFrom: 4) {
            posix_spawn(&pid, "/bin/sh", $0, nil, &argv, environ)
        }
        guard code == 0 else { return -1 }
        waitpid(pid, &status, 0)
        return (status >> 8) & 0xFF
    }
}

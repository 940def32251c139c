import ApusConfiguration
import Base
import Glibc
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import EventLoops

@Suite(.sockets) struct ListeningSocketTests {
    private let directory: TemporaryDirectory

    init() throws { self.directory = try TemporaryDirectory() }

    /// Whether somebody accepts connections at an address.
    private func isListening(_ address: SocketAddress) -> Bool {
        let domain = CInt(address.protocol.rawValue)
        let descriptor = socket(domain, CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue), 0)
        defer { close(descriptor) }
        return address.withSockAddr { connect(descriptor, $0, socklen_t($1)) } == 0
    }

    /// The error of opening an endpoint; a socket that opens is closed.
    private func failure(of endpoint: Endpoint) -> (any Error)? {
        do {
            let socket = try ListeningSocket.open(endpoint)
            socket.close()
            return nil
        } catch {
            return error
        }
    }

    private func type(of path: String) -> mode_t? {
        var status = stat()
        return lstat(path, &status) == 0 ? status.st_mode & S_IFMT : nil
    }

    @Test(arguments: ["127.0.0.1", "::1"])
    func the_kernel_chooses_a_port(host: String) throws {
        let socket = try ListeningSocket.open(.ip(host, port: 0))
        let address = socket.localAddress
        #expect(address.ipAddress == host && (address.port ?? 0) > 0)
        #expect(self.isListening(address))
        socket.close()
        ProcessSpawner.waitForPendingSpawn()
        #expect(!self.isListening(address))
    }

    @Test func no_child_inherits_the_descriptor() throws {
        let socket = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        #expect(fcntl(socket.descriptor, F_GETFD) & FD_CLOEXEC != 0)
        socket.close()
    }

    @Test func an_address_in_use_is_reported() throws {
        let socket = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        let port = try #require(socket.localAddress.port)
        let error = self.failure(of: .ip("127.0.0.1", port: port)) as? ListeningSocket.Failure
        #expect(error?.errno == EADDRINUSE)
        #expect(error.map { "\($0)" } == "cannot listen on 127.0.0.1:\(port): bind: Address already in use")
        socket.close()
    }

    @Test(arguments: ["192.0.2.1", "2001:db8::1"])
    func a_nonlocal_address_can_be_bound(address: String) throws {
        // Addresses reserved for documentation (RFC 5737, RFC 3849).
        let socket = try ListeningSocket.open(.ip(address, port: 0))
        #expect(socket.usesIPFreeBind && socket.localAddress.ipAddress == address && socket.localAddress.port != 0)
        socket.close()
        let here = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        #expect(!here.usesIPFreeBind)
        here.close()
    }

    @Test func a_host_name_cannot_be_bound() {
        #expect(self.failure(of: .host("localhost", port: 0)) is ListeningSocket.Failure)
    }

    // MARK: Unix sockets

    @Test func a_unix_socket_has_its_file_while_it_listens() throws {
        let path = self.directory.file("socket")
        let socket = try ListeningSocket.open(.unix(path))
        #expect(self.type(of: path) == S_IFSOCK)
        #expect(try self.isListening(SocketAddress(unixDomainSocketPath: path)))
        #expect(socket.localAddress.pathname == path)
        socket.close()
        #expect(self.type(of: path) == nil)
    }

    @Test func a_socket_file_left_behind_is_replaced() throws {
        let path = self.directory.file("socket")
        let left = try ListeningSocket.open(.unix(path))
        close(left.descriptor)
        ProcessSpawner.waitForPendingSpawn()
        #expect(self.type(of: path) == S_IFSOCK)
        let socket = try ListeningSocket.open(.unix(path))
        #expect(try self.isListening(SocketAddress(unixDomainSocketPath: path)))
        socket.close()
    }

    @Test func a_socket_that_somebody_listens_on_is_left_alone() throws {
        let path = self.directory.file("socket")
        let socket = try ListeningSocket.open(.unix(path))
        let error = self.failure(of: .unix(path)) as? ListeningSocket.Failure
        #expect(error?.errno == EADDRINUSE && error?.address == "unix:\(path)")
        #expect(try self.isListening(SocketAddress(unixDomainSocketPath: path)))
        socket.close()
    }

    @Test func a_file_that_is_no_socket_is_left_alone() throws {
        let path = self.directory.file("file")
        let file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        try #require(file >= 0)
        _ = write(file, "precious", 8)
        close(file)
        let error = self.failure(of: .unix(path)) as? ListeningSocket.Failure
        #expect(error?.errno == EADDRINUSE)
        #expect(self.type(of: path) == S_IFREG)
        #expect(TemporaryDirectory.content(of: path) == Array("precious".utf8))
    }

    @Test func an_invalid_path_is_an_error() {
        #expect(self.failure(of: .unix(self.directory.file("missing/socket"))) is ListeningSocket.Failure)
        let long = self.directory.file(String(repeating: "x", count: 200))
        #expect(self.failure(of: .unix(long)) is ListeningSocket.Failure)
    }

    // MARK: Formatting

    @Test(arguments: [
        (Endpoint.ip("10.0.0.1", port: 80), "10.0.0.1:80"), (.ip("::1", port: 8080), "[::1]:8080"),
        (.host("db.example", port: 1), "db.example:1"), (.unix("/run/a.sock"), "unix:/run/a.sock"),
    ])
    func endpoints_read_as_the_configuration_writes_them(endpoint: Endpoint, text: String) {
        #expect(endpoint.text == text)
        if case .unix = endpoint {
            #expect(endpoint.hostHeader == "localhost")
        } else {
            #expect(endpoint.hostHeader == text)
        }
    }

    @Test func endpoints_are_made_of_socket_addresses() throws {
        #expect(try Endpoint(SocketAddress(ipAddress: "::1", port: 1)) == .ip("::1", port: 1))
        #expect(try Endpoint(SocketAddress(ipAddress: "10.0.0.1", port: 2)) == .ip("10.0.0.1", port: 2))
        #expect(try Endpoint(SocketAddress(unixDomainSocketPath: "/run/a")) == .unix("/run/a"))
    }
}

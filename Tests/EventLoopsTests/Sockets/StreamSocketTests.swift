import ApusConfiguration
import Base
import Glibc
import NIOCore
import TestTraits
import Testing

@testable import EventLoops

@Suite(.sockets, .timeLimit(.minutes(3))) struct StreamSocketTests {
    /// A socket that is bound to a port of this host.
    private func bound(to host: String) throws -> (socket: CInt, address: SocketAddress) {
        let any = try SocketAddress(ipAddress: host, port: 0)
        let type = CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue)
        let socket = socket(CInt(any.protocol.rawValue), type, 0)
        try #require(any.withSockAddr { bind(socket, $0, socklen_t($1)) } == 0)
        return (socket, try #require(ListeningSocket.boundAddress(of: socket)))
    }

    private func isItsOwnEnd(_ socket: CInt, to address: SocketAddress) -> Bool {
        #expect(address.withSockAddr { connect(socket, $0, socklen_t($1)) } == 0)
        return StreamSocket.isSelfConnected(socket, remotePort: UInt16(clamping: address.port ?? 0))
    }

    @Test(arguments: ["127.0.0.1", "::1"])
    func a_connection_from_a_port_to_itself_is_noticed(host: String) throws {
        let (alone, address) = try self.bound(to: host)
        defer { close(alone) }
        #expect(self.isItsOwnEnd(alone, to: address))
        let listener = try ListeningSocket.open(.ip(host, port: 0))
        defer { listener.close() }
        let (client, _) = try self.bound(to: host)
        defer { close(client) }
        #expect(!self.isItsOwnEnd(client, to: listener.localAddress))
    }

    @Test(arguments: ["127.0.0.1", "::1"])
    func the_accept_queue_length_is_reported(host: String) async throws {
        let listener = try ListeningSocket.open(.ip(host, port: 0))
        defer { listener.close() }
        #expect(StreamSocket.acceptQueueLength(in: listener.descriptor) == 0)
        let clients = try (0..<3).map { _ in try self.bound(to: host).socket }
        defer { for client in clients { close(client) } }
        for client in clients {
            try #require(listener.localAddress.withSockAddr { connect(client, $0, socklen_t($1)) } == 0)
        }
        // The client completes the handshake slightly before the listener.
        while StreamSocket.acceptQueueLength(in: listener.descriptor) != 3 {
            try Task.checkCancellation()
            await Task.yield()
        }
        close(try #require(try StreamSocket.accept(from: listener.descriptor)).socket)
        #expect(StreamSocket.acceptQueueLength(in: listener.descriptor) == 2)
    }
}

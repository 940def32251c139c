import ApusConfiguration
import Base
import Glibc
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

@Suite(.sockets) final class SocketsClosingOnReloadTests {
    private let old: ListeningSocket
    private let port: Int
    /// Reserves the port on all addresses, since a port that is free on 127.0.0.1 may be in use on another address.
    private let reservation: RefusingPort

    init() throws {
        let reservation = try RefusingPort(host: "::")
        self.reservation = reservation
        self.port = reservation.number
        self.old = try ListeningSocket.open(.ip("127.0.0.1", port: self.port))
    }

    /// Whether another socket of this user could share the port.
    private func isShared(_ socket: ListeningSocket) -> Bool {
        var (value, size) = (CInt(-1), socklen_t(MemoryLayout<CInt>.size))
        getsockopt(socket.descriptor, SOL_SOCKET, SO_REUSEPORT, &value, &size)
        return value != 0
    }

    @Test(arguments: ["0.0.0.0", "::", "127.0.0.1"])
    func retiring_socket_shares_its_port_with_its_successor(host: String) throws {
        defer { self.old.close() }
        let successor = try SocketsClosingOnReload([self.old]).openSocketSharingPort(at: .ip(host, port: self.port))
        #expect(successor.localAddress.port == self.port)
        #expect(!self.isShared(successor) && !self.isShared(self.old))
        successor.close()
    }

    @Test func remaining_socket_does_not_share_its_port() throws {
        defer { self.old.close() }
        let leaving = try ListeningSocket.open(.ip("127.0.0.2", port: self.port))
        defer { leaving.close() }
        let error = #expect(throws: ListeningSocket.Failure.self) {
            _ = try SocketsClosingOnReload([leaving]).openSocketSharingPort(at: .ip("0.0.0.0", port: self.port))
        }
        #expect(error?.errno == EADDRINUSE)
        #expect(!self.isShared(leaving) && !self.isShared(self.old))
    }
}

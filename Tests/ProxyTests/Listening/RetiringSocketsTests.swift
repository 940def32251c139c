import ApusConfiguration
import Glibc
import NIOCore
import Testing

@testable import EventLoops
@testable import Proxy

@Suite final class RetiringSocketsTests {
    private let old: ListeningSocket
    private let port: Int
    /// Reserves the port on all addresses, since a port that is free on 127.0.0.1 may be in use on another address.
    private let reservation: CInt

    init() throws {
        let reservation = socket(AF_INET6, CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        // A sockaddr_in6 for [::]:0, which starts with the family and the port.
        var address = [UInt16(AF_INET6)] + [UInt16](repeating: 0, count: 13)
        let isBound = address.withUnsafeMutableBytes { bytes in
            var size = socklen_t(bytes.count)
            let pointer = bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
            return bind(reservation, pointer, size) == 0 && getsockname(reservation, pointer, &size) == 0
        }
        try #require(isBound)
        var isReusable: CInt = 1
        setsockopt(reservation, SOL_SOCKET, SO_REUSEADDR, &isReusable, socklen_t(MemoryLayout<CInt>.size))
        self.reservation = reservation
        self.port = Int(UInt16(bigEndian: address[1]))
        self.old = try ListeningSocket.open(.ip("127.0.0.1", port: self.port))
    }

    deinit { close(self.reservation) }

    /// Whether another socket of this user could share the port.
    private func isShared(_ socket: ListeningSocket) -> Bool {
        var (value, size) = (CInt(-1), socklen_t(MemoryLayout<CInt>.size))
        getsockopt(socket.descriptor, SOL_SOCKET, SO_REUSEPORT, &value, &size)
        return value != 0
    }

    @Test(arguments: ["0.0.0.0", "::", "127.0.0.1"])
    func retiring_socket_shares_its_port_with_its_successor(host: String) throws {
        defer { self.old.close() }
        let successor = try RetiringSockets([self.old]).open(.ip(host, port: self.port))
        #expect(successor.localAddress.port == self.port)
        #expect(!self.isShared(successor) && !self.isShared(self.old))
        successor.close()
    }

    @Test func remaining_socket_does_not_share_its_port() throws {
        defer { self.old.close() }
        let leaving = try ListeningSocket.open(.ip("127.0.0.2", port: self.port))
        defer { leaving.close() }
        let error = #expect(throws: ListeningSocket.Failure.self) {
            _ = try RetiringSockets([leaving]).open(.ip("0.0.0.0", port: self.port))
        }
        #expect(error?.errno == EADDRINUSE)
        #expect(!self.isShared(leaving) && !self.isShared(self.old))
    }
}

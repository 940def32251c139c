import Glibc
import NIOCore
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// Kernel error reporting for datagrams that do not reach a backend.
@Suite(.sockets) struct BackendErrorTests {
    private func option(_ name: CInt, _ level: CInt, of socket: CInt) -> CInt {
        var (value, size) = (CInt(-1), socklen_t(MemoryLayout<CInt>.size))
        getsockopt(socket, level, name, &value, &size)
        return value
    }

    /// Whether the socket has a pending error.
    private func hasError(_ socket: CInt) -> Bool {
        var poll = pollfd(fd: socket, events: 0, revents: 0)
        return Glibc.poll(&poll, 1, 0) > 0 && Int32(poll.revents) & POLLERR != 0
    }

    @Test(arguments: ["127.0.0.1", "::1"])
    func backend_socket_receives_all_icmp_errors(host: String) throws {
        let socket = try DatagramSocket.connect(to: SocketAddress(ipAddress: host, port: 9))
        defer { close(socket) }
        #expect(self.option(IP_RECVERR, CInt(IPPROTO_IP), of: socket) == 1)
        if host == "::1" { #expect(self.option(IPV6_RECVERR, CInt(IPPROTO_IPV6), of: socket) == 1) }
    }

    @Test func oversized_datagram_error_stays_queued_until_dropped() throws {
        let backend = try DatagramSocket.open(SocketAddress(ipAddress: "127.0.0.1", port: 0))
        defer { close(backend) }
        let address = try #require(ListeningSocket.boundAddress(of: backend))
        let socket = try DatagramSocket.connect(to: address)
        defer { close(socket) }
        // Too large for an IPv4 packet, but within the 16-bit length limit.
        let datagram = [UInt8](repeating: 0, count: 65_530)
        #expect(send(socket, datagram, datagram.count, 0) < 0 && errno == EMSGSIZE)
        #expect(self.hasError(socket))
        DatagramSocket.discardQueuedError(of: socket)
        #expect(!self.hasError(socket))
    }

    @Test func all_icmp_errors_except_message_size_mean_unreachable() {
        for code in [ECONNREFUSED, EHOSTUNREACH, ENETUNREACH, EHOSTDOWN, ENOPROTOOPT, EACCES, EPROTO] {
            #expect(DatagramSocket.isUnreachableErrno(code))
        }
        for code in [EMSGSIZE, EAGAIN, ENOBUFS] { #expect(!DatagramSocket.isUnreachableErrno(code)) }
    }
}

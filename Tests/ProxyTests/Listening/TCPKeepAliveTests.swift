import Glibc
import TestTraits
import Testing

@testable import EventLoops

@Suite("TCP keepalive", .sockets)
struct TCPKeepAliveTests {
    @Test(arguments: [(7_200, 120), (30, 30), (600, 600)] as [(CInt, CInt)])
    func only_the_kernel_default_time_is_replaced(before: CInt, after: CInt) {
        let descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
        defer { close(descriptor) }
        var (seconds, length) = (before, socklen_t(MemoryLayout<CInt>.size))
        #expect(setsockopt(descriptor, CInt(IPPROTO_TCP), TCP_KEEPIDLE, &seconds, length) == 0)
        StreamSocket.enableKeepAlive(descriptor)
        #expect(getsockopt(descriptor, CInt(IPPROTO_TCP), TCP_KEEPIDLE, &seconds, &length) == 0)
        #expect(seconds == after)
    }
}

import ApusConfiguration
import Glibc
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// `[::]` accepts both IPv4 and IPv6, regardless of `net.ipv6.bindv6only`.
@Suite(.sockets) struct DualStackTests {
    /// Whether a socket opened in a `bindv6only` network namespace accepts IPv4; nil if namespaces are not permitted.
    private func acceptsIPv4(_ open: @escaping @Sendable () throws -> CInt) async throws -> Bool? {
        // A dedicated thread enters the namespace, which ends with it.
        let thread = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        let isDual = try await thread.runIfActive { () -> Bool? in
            guard Self.enterV6OnlyNamespace() else { return nil }
            let socket = try open()
            defer { close(socket) }
            var (value, size) = (CInt(-1), socklen_t(MemoryLayout<CInt>.size))
            getsockopt(socket, CInt(IPPROTO_IPV6), IPV6_V6ONLY, &value, &size)
            return value == 0
        }
        try await thread.shutdownGracefully()
        return isDual
    }

    /// Moves the calling thread to a new network namespace.
    private static func enterV6OnlyNamespace() -> Bool {
        typealias Unshare = @convention(c) (CInt) -> CInt
        let newNetwork: CInt = 0x4000_0000
        guard let unshare = dlsym(nil, "unshare"), unsafeBitCast(unshare, to: Unshare.self)(newNetwork) == 0 else {
            return false
        }
        let file = open("/proc/sys/net/ipv6/bindv6only", O_WRONLY | O_CLOEXEC)
        defer { close(file) }
        return write(file, "1", 1) == 1
    }

    @Test func tcp_socket_is_dual_stack() async throws {
        #expect(try await self.acceptsIPv4 { try ListeningSocket.open(.ip("::", port: 0)).descriptor } != false)
    }

    @Test func udp_socket_is_dual_stack() async throws {
        #expect(
            try await self.acceptsIPv4 { try DatagramSocket.open(SocketAddress(ipAddress: "::", port: 0)) } != false
        )
    }
}

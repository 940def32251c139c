import ApusConfiguration
import Base
import Glibc
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// `[::]` accepts both IPv4 and IPv6, regardless of `net.ipv6.bindv6only`.
@Suite(.sockets, .enabled("needs permission to create a network namespace") { try await V6OnlyNamespace.run {} != nil })
struct DualStackTests {
    private func acceptsIPv4(_ open: @escaping @Sendable () throws -> CInt) async throws -> Bool {
        let v6Only: CInt? = try await V6OnlyNamespace.run { () -> CInt in
            let socket = try open()
            defer { close(socket) }
            var (value, size) = (CInt(-1), socklen_t(MemoryLayout<CInt>.size))
            getsockopt(socket, CInt(IPPROTO_IPV6), IPV6_V6ONLY, &value, &size)
            return value
        }
        return v6Only == 0
    }

    @Test func tcp_socket_is_dual_stack() async throws {
        #expect(try await self.acceptsIPv4 { try ListeningSocket.open(.ip("::", port: 0)).descriptor })
    }

    @Test func udp_socket_is_dual_stack() async throws {
        #expect(try await self.acceptsIPv4 { try DatagramSocket.open(SocketAddress(ipAddress: "::", port: 0)) })
    }
}

/// A network namespace in which `net.ipv6.bindv6only` is set.
private enum V6OnlyNamespace {
    /// Runs a closure in a new namespace; nil if that is not permitted.
    static func run<Result: Sendable>(_ body: @escaping @Sendable () throws -> Result) async throws -> Result? {
        // A dedicated thread enters the namespace, which ends with it.
        let thread = NIOThreadPool(numberOfThreads: 1)
        thread.start()
        defer { thread.shutdownGracefully { _ in } }
        return try await thread.runIfActive { try Self.enter() ? body() : nil }
    }

    /// Moves the calling thread to a new network namespace.
    private static func enter() -> Bool {
        typealias Unshare = @convention(c) (CInt) -> CInt
        let newNetwork: CInt = 0x4000_0000
        guard let unshare = dlsym(nil, "unshare"), unsafeBitCast(unshare, to: Unshare.self)(newNetwork) == 0 else {
            return false
        }
        let file = open("/proc/sys/net/ipv6/bindv6only", O_WRONLY | O_CLOEXEC)
        defer { close(file) }
        return write(file, "1", 1) == 1
    }
}

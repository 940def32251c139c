import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import Discovery

@Suite("Address family probe", .sockets)
struct IPVersionReachabilityProbeTests {
    /// A socket of this host that refuses connections until it listens.
    private final class LocalSocket {
        let descriptor: CInt
        let port: Int

        init(_ host: String, port: Int) throws {
            var hints = addrinfo()
            hints.ai_flags = AI_NUMERICHOST
            hints.ai_socktype = CInt(SOCK_STREAM.rawValue)
            var list: UnsafeMutablePointer<addrinfo>?
            try #require(getaddrinfo(host, String(port), &hints, &list) == 0)
            defer { freeaddrinfo(list) }
            let info = try #require(list?.pointee)
            let descriptor = socket(info.ai_family, CInt(SOCK_STREAM.rawValue), 0)
            self.descriptor = descriptor
            try #require(bind(descriptor, info.ai_addr, info.ai_addrlen) == 0)
            var name = sockaddr_in6()
            var size = socklen_t(MemoryLayout<sockaddr_in6>.size)
            let status = withUnsafeMutableBytes(of: &name) { bytes in
                bytes.withMemoryRebound(to: sockaddr.self) { getsockname(descriptor, $0.baseAddress, &size) }
            }
            try #require(status == 0)
            // The port is at the same offset for both families.
            self.port = Int(UInt16(bigEndian: name.sin6_port))
        }

        deinit { close(descriptor) }
    }

    @Test(
        "prefers IPv4 if both families are reachable",
        arguments: [
            (true, true, AddressFamily.ipv4), (true, false, .ipv4), (false, true, .ipv6), (false, false, nil),
        ] as [(Bool, Bool, AddressFamily?)]
    )
    func result(old: Bool, new: Bool, family: AddressFamily?) async throws {
        let one = try LocalSocket("127.0.0.1", port: 0)
        let two = try LocalSocket("::1", port: one.port)
        if old { listen(one.descriptor, 8) }
        if new { listen(two.descriptor, 8) }
        let addresses = ["::1", "127.0.0.1"].compactMap { ScopedIPAddress($0) }
        let result = await IPVersionReachabilityProbe.findReachableFamily(
            of: .host("app", port: one.port),
            addresses: addresses
        )
        withExtendedLifetime((one, two)) {}
        if case .found(let found, _) = result { #expect(found == [family]) } else { #expect(family == nil) }
    }
}

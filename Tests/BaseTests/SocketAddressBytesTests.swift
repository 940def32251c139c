import Base
import Glibc
import Testing

@Suite struct SocketAddressBytesTests {
    @Test("a socket's own address is the one that it was bound to", arguments: ["127.0.0.1", "::1"])
    func bound(host: String) throws {
        let wanted = try #require(BlockingHostResolver.addresses(of: host, port: 0).first)
        let descriptor = socket(wanted.family, CInt(SOCK_STREAM.rawValue), 0)
        defer { close(descriptor) }
        try #require(wanted.withSockAddr { bind(descriptor, $0, $1) } == 0)
        let own = try #require(SocketAddressBytes(boundTo: descriptor)?.numericHost)
        #expect(own.host == host)
        #expect(own.port > 0)
        let ip = try #require(SocketAddressBytes(boundTo: descriptor)?.ipComponents)
        #expect(ip.bytes == ScopedIPAddress(host)?.bytes)
        #expect(Int(ip.port) == own.port)
    }

    @Test func a_path_has_to_fit() {
        #expect(SocketAddressBytes(unixPath: String(repeating: "a", count: 107))?.ipComponents == nil)
        #expect(SocketAddressBytes(unixPath: String(repeating: "a", count: 107))?.family == AF_UNIX)
        #expect(SocketAddressBytes(unixPath: String(repeating: "a", count: 108)) == nil)
        #expect(SocketAddressBytes(unixPath: "") == nil)
    }

    @Test func an_invalid_descriptor_has_no_address() {
        #expect(SocketAddressBytes(boundTo: -1) == nil)
    }

    @Test func an_unknown_host_throws() {
        #expect(throws: BlockingHostResolver.Failure.self) {
            try BlockingHostResolver.addresses(of: "no such host", port: 1)
        }
    }
}

package import Base
import Glibc
package import HTTPWire

/// An IP address and port in the kernel's format (`sockaddr_in` or `sockaddr_in6`), usable as a key and in system calls.
package struct RawSocketAddress: Hashable, BitwiseCopyable {
    /// The size of `sockaddr_in6` in bytes, rounded up.
    package static let size = 32

    /// The address family, the port and the IPv4 address, packed into one word.
    var familyPortAndIPv4: UInt64 = 0
    /// The first half of the IPv6 address; ``ipv6Low`` has the other.
    var ipv6High: UInt64 = 0
    var ipv6Low: UInt64 = 0
    /// The scope of an IPv6 address.
    var ipv6ScopeID: UInt64 = 0

    /// Copies a raw `sockaddr`.
    package init(_ bytes: UnsafeRawPointer, count: Int) {
        self.init(UnsafeRawBufferPointer(start: bytes, count: count))
    }

    package init(_ bytes: UnsafeRawBufferPointer) {
        withUnsafeMutableBytes(of: &self) {
            $0.copyMemory(from: UnsafeRawBufferPointer(rebasing: bytes.prefix(Self.size)))
        }
    }

    /// Reads the address from a call such as getsockname(2); returns nil if the call fails.
    init?(using call: (UnsafeMutablePointer<sockaddr>, UnsafeMutablePointer<socklen_t>) -> CInt) {
        var length = socklen_t(Self.size)
        let result = withUnsafeMutableBytes(of: &self) { own in
            own.withMemoryRebound(to: sockaddr.self) { $0.baseAddress.map { call($0, &length) } }
        }
        if result != 0 { return nil }
    }

    /// Compares two addresses, including scope and port.
    package static func == (one: RawSocketAddress, other: RawSocketAddress) -> Bool {
        one.familyPortAndIPv4 == other.familyPortAndIPv4 && one.ipv6High == other.ipv6High
            && one.ipv6Low == other.ipv6Low
            && one.ipv6ScopeID == other.ipv6ScopeID
    }

    package func hash(into hasher: inout Hasher) {
        hasher.combine(self.familyPortAndIPv4)
        hasher.combine(self.ipv6High)
        hasher.combine(self.ipv6Low)
        hasher.combine(self.ipv6ScopeID)
    }

    private var isIPv6: Bool {
        withUnsafeBytes(of: self) { $0.load(as: sa_family_t.self) } == sa_family_t(AF_INET6)
    }

    /// Writes the address as a `sockaddr` and returns its length.
    package func writeSockaddr(to destination: UnsafeMutableRawPointer) -> UInt32 {
        destination.storeBytes(of: self, as: RawSocketAddress.self)
        return UInt32(self.length)
    }

    /// Calls `body` with the `sockaddr` bytes.
    package func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        withUnsafeBytes(of: self) { body(UnsafeRawBufferPointer(rebasing: $0[..<self.length])) }
    }

    private var length: Int { self.isIPv6 ? 28 : 16 }

    /// The address without the port.
    package var address: IPAddress? { self.withIPAddressBytes { IPAddress(bytes: $0) } }

    /// The IP address and port, or nil for a Unix socket.
    package var endpoint: ProxyProtocolHeader.AddressAndPort? {
        let family = withUnsafeBytes(of: self) { $0.load(as: sa_family_t.self) }
        guard family == sa_family_t(AF_INET) || family == sa_family_t(AF_INET6), let address = self.address else {
            return nil
        }
        return ProxyProtocolHeader.AddressAndPort(address, port: self.port)
    }

    /// The port of an IP address.
    var port: UInt16 {
        UInt16(bigEndian: withUnsafeBytes(of: self) { $0.load(fromByteOffset: 2, as: UInt16.self) })
    }

    /// The address without the port, for logs.
    package var addressText: String { self.address?.text ?? "unknown" }

    private func withIPAddressBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        // In a `sockaddr`, the IP address comes after the family, the port and, for IPv6, the flow label.
        let addressRange = self.isIPv6 ? 8..<24 : 4..<8
        return withUnsafeBytes(of: self) { body(UnsafeRawBufferPointer(rebasing: $0[addressRange])) }
    }
}

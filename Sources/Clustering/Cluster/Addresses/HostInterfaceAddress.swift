package import Base
import CNIOLinux
import Glibc
import Gossip
import NIOCore

package struct HostInterfaceAddress: Equatable {
    var interface: String
    /// The IP address: 4 or 16 bytes in network order.
    var bytes: [UInt8]

    /// The addresses of all interfaces that are up; an interface that is down keeps its addresses, but cannot be reached.
    static func all() -> [HostInterfaceAddress] { self.list(withFlags: UInt32(IFF_UP)) ?? [] }

    /// The addresses of all interfaces, up or down, or nil if they cannot be read.
    ///
    /// IPv6 link-local addresses are left out, since one comes and goes with each container.
    package static func assigned() -> Set<IPAddress>? {
        guard let list = self.list(withFlags: 0) else { return nil }
        let addresses: [IPAddress] = list.compactMap { item in item.bytes.withUnsafeBytes { IPAddress(bytes: $0) } }
        return Set(addresses.filter { $0.high >> 48 != 0xFE80 })
    }

    private static func list(withFlags flags: UInt32) -> [HostInterfaceAddress]? {
        var list: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&list) == 0 else { return nil }
        defer { freeifaddrs(list) }
        var found: [HostInterfaceAddress] = []
        var next = list
        while let item = next?.pointee {
            next = item.ifa_next
            guard item.ifa_flags & flags == flags, let bytes = Self.bytes(item.ifa_addr) else { continue }
            found.append(HostInterfaceAddress(interface: String(cString: item.ifa_name), bytes: bytes))
        }
        return found
    }

    private static func bytes(_ address: UnsafeMutablePointer<sockaddr>?) -> [UInt8]? {
        guard let address else { return nil }
        let pointer = UnsafeRawPointer(address)
        switch CInt(address.pointee.sa_family) {
        case AF_INET: return withUnsafeBytes(of: pointer.loadUnaligned(as: sockaddr_in.self).sin_addr) { Array($0) }
        case AF_INET6: return withUnsafeBytes(of: pointer.loadUnaligned(as: sockaddr_in6.self).sin6_addr) { Array($0) }
        default: return nil
        }
    }

    /// Returns the first externally usable address of the other IP version on the same interface as `address`.
    static func otherFamilyAddress(of address: PeerAddress, among hostAddresses: [HostInterfaceAddress]) -> PeerAddress?
    {
        guard let interface = hostAddresses.first(where: { $0.bytes == address.bytes })?.interface else { return nil }
        return hostAddresses.lazy
            .filter { $0.interface == interface && $0.bytes.count != address.bytes.count }
            .compactMap { PeerAddress(bytes: $0.bytes, port: address.port) }
            .first { !$0.isLoopback && !$0.isLinkLocal && !$0.isUnspecified }
    }
}

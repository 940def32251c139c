package import Base
import CNIOLinux
import Glibc

/// An rtnetlink(7) socket, which needs no privileges for these uses.
package final class NetlinkSocket: Sendable {
    /// RTMGRP_IPV4_IFADDR and RTMGRP_IPV6_IFADDR.
    private static let addressGroups: UInt32 = 0x110
    /// RTM_GETROUTE and RTM_NEWROUTE.
    private static let routeMessageTypes: (request: UInt16, response: UInt16) = (26, 24)
    /// RTN_LOCAL, and the offset of `rtm_type` in a response.
    private static let localRoute: (type: UInt8, offset: Int) = (2, 23)
    /// RTM_GETADDR, RTM_NEWADDR and NLMSG_DONE.
    private static let addressMessageTypes: (request: UInt16, response: UInt16, done: UInt16) = (22, 20, 3)
    /// The size of a `nlmsghdr`.
    private static let headerSize: Int = 16
    private static let maxDatagramSize: Int = 32 << 10

    private let socket: CInt

    private init?(groups: UInt32) {
        let type: CInt = CInt(SOCK_RAW.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
        let socket: CInt = Glibc.socket(AF_NETLINK, type, 0)
        guard socket >= 0 else { return nil }
        // A `sockaddr_nl` has the family, padding, a port ID that the kernel assigns, and the multicast groups.
        let name: [UInt8] = [Self.bytes(sa_family_t(AF_NETLINK)), [0, 0, 0, 0, 0, 0], Self.bytes(groups)].flatMap { $0 }
        var address: sockaddr = sockaddr()
        withUnsafeMutableBytes(of: &address) { $0.copyBytes(from: name) }
        guard bind(socket, &address, socklen_t(name.count)) == 0 else {
            close(socket)
            return nil
        }
        self.socket = socket
    }

    deinit { close(self.socket) }

    /// Returns a socket that is notified whenever an interface gains or loses an address, or nil if none can be opened.
    package static func watchingAddresses() -> NetlinkSocket? { NetlinkSocket(groups: self.addressGroups) }

    /// Whether notifications have arrived, or were lost because too many did.
    package var hasNotifications: Bool {
        var request: pollfd = pollfd(fd: self.socket, events: Int16(POLLIN), revents: 0)
        return poll(&request, 1, 0) > 0
    }

    package func discardNotifications() {
        var byte: UInt8 = 0
        while recv(self.socket, &byte, 1, 0) >= 0 || errno == ENOBUFS {}
    }

    /// Whether the kernel delivers packets for an address to this host; nil if it cannot be asked.
    ///
    /// Binding to the address would not show this, because `ip_nonlocal_bind` lets that always succeed.
    package static func isRoutedLocally(_ address: IPAddress) -> Bool? {
        guard let netlink = NetlinkSocket(groups: 0) else { return nil }
        defer { withExtendedLifetime(netlink) {} }
        let request: [UInt8] = self.routeRequest(for: address)
        var response: [UInt8] = Array(repeating: 0, count: self.localRoute.offset + 1)
        // The kernel responds before `send` returns, with an error message if there is no route.
        guard send(netlink.socket, request, request.count, 0) == request.count,
            recv(netlink.socket, &response, self.localRoute.offset + 1, 0) > self.localRoute.offset
        else { return nil }
        return Array(response[4..<6]) == self.bytes(self.routeMessageTypes.response)
            && response[self.localRoute.offset] == self.localRoute.type
    }

    /// Returns the `ifaddrmsg` and attributes of each of this host's addresses; nil if the kernel cannot be asked.
    static func addressMessages() -> [[UInt8]]? {
        guard let netlink = NetlinkSocket(groups: 0) else { return nil }
        defer { withExtendedLifetime(netlink) {} }
        // A `nlmsghdr` with NLM_F_REQUEST and NLM_F_DUMP, and an `ifaddrmsg` for all families.
        let parts: [[UInt8]] = [
            self.bytes(UInt32(self.headerSize + 8)), self.bytes(self.addressMessageTypes.request),
            self.bytes(UInt16(0x301)), Array(repeating: 0, count: 16),
        ]
        let request: [UInt8] = parts.flatMap { $0 }
        guard send(netlink.socket, request, request.count, 0) == request.count else { return nil }

        var messages: [[UInt8]] = []
        var datagram: [UInt8] = Array(repeating: 0, count: self.maxDatagramSize)
        // The kernel queues the next datagram of a dump before `recv` returns.
        while case let count = recv(netlink.socket, &datagram, self.maxDatagramSize, 0), count > 0 {
            var rest: ArraySlice<UInt8> = datagram.prefix(count)
            while rest.count >= self.headerSize {
                let (length, type): (UInt32, UInt16) = rest.withUnsafeBytes {
                    ($0.loadUnaligned(as: UInt32.self), $0.loadUnaligned(fromByteOffset: 4, as: UInt16.self))
                }
                guard type == self.addressMessageTypes.response else {
                    return type == self.addressMessageTypes.done ? messages : nil
                }
                messages.append(Array(rest.prefix(Int(length)).dropFirst(self.headerSize)))
                rest = rest.dropFirst(max(self.headerSize, (Int(length) + 3) & ~3))
            }
        }
        return nil
    }

    private static func routeRequest(for address: IPAddress) -> [UInt8] {
        let destination: [UInt8] = address.bytes()
        // A `nlmsghdr` with NLM_F_REQUEST, a `rtmsg`, and the attribute RTA_DST.
        let parts: [[UInt8]] = [
            self.bytes(UInt32(32 + destination.count)), self.bytes(self.routeMessageTypes.request),
            self.bytes(UInt16(1)), Array(repeating: 0, count: 8),
            [UInt8(address.isIPv4 ? AF_INET : AF_INET6), UInt8(8 * destination.count)], Array(repeating: 0, count: 10),
            self.bytes(UInt16(4 + destination.count)), self.bytes(UInt16(1)), destination,
        ]
        return parts.flatMap { $0 }
    }

    private static func bytes(_ value: some FixedWidthInteger) -> [UInt8] { withUnsafeBytes(of: value) { Array($0) } }
}

import CNIOLinux
import Glibc
import Gossip
import NIOCore

extension PeerAddress {
    /// Converts an IP socket address.
    ///
    /// Returns nil for other families and for port 0.
    init?(_ address: SocketAddress) {
        switch address {
        case .v4(let address):
            let bytes = withUnsafeBytes(of: address.address.sin_addr) { Array($0) }
            self.init(bytes: bytes, port: UInt16(bigEndian: address.address.sin_port))
        case .v6(let address):
            let bytes = withUnsafeBytes(of: address.address.sin6_addr) { Array($0) }
            let port = UInt16(bigEndian: address.address.sin6_port)
            self.init(bytes: bytes, port: port, scope: address.address.sin6_scope_id)
        case .unixDomainSocket:
            return nil
        }
    }

    var isIPv4: Bool { self.bytes.count == 4 }

    /// Whether this is the unspecified address (`0.0.0.0` or `::`), which no node can have.
    var isUnspecified: Bool { self.bytes.allSatisfy { $0 == 0 } }

    /// Whether it is a link-local address, which is valid on one network link only.
    var isLinkLocal: Bool {
        self.isIPv4
            ? self.bytes[0] == 169 && self.bytes[1] == 254 : self.bytes[0] == 0xFE && self.bytes[1] & 0xC0 == 0x80
    }

    /// The equivalent `SocketAddress`, without mapping IPv4 to IPv6.
    var socketAddress: SocketAddress {
        if self.isIPv4 {
            var address = sockaddr_in()
            address.sin_family = sa_family_t(AF_INET)
            address.sin_port = self.port.bigEndian
            withUnsafeMutableBytes(of: &address.sin_addr) { $0.copyBytes(from: self.bytes) }
            return SocketAddress(address)
        }
        return Self.makeIPv6SocketAddress(self.bytes, port: self.port, scope: self.scope)
    }

    /// The destination address for a dual-stack socket, with IPv4 converted to an IPv4-mapped IPv6 address.
    var dualStackSocketAddress: SocketAddress {
        guard self.isIPv4 else { return self.socketAddress }
        return Self.makeIPv6SocketAddress(
            [UInt8](repeating: 0, count: 10) + [0xFF, 0xFF] + self.bytes,
            port: self.port,
            scope: 0
        )
    }

    /// The address formatted for display.
    var displayString: String {
        self.socketAddress.displayString
    }

    private static func makeIPv6SocketAddress(_ bytes: [UInt8], port: UInt16, scope: UInt32) -> SocketAddress {
        var address = sockaddr_in6()
        address.sin6_family = sa_family_t(AF_INET6)
        address.sin6_port = port.bigEndian
        address.sin6_scope_id = scope
        withUnsafeMutableBytes(of: &address.sin6_addr) { $0.copyBytes(from: bytes) }
        return SocketAddress(address)
    }
}

extension SocketAddress {
    /// The address formatted for display: `127.0.0.1:7946` or `[::1]:7946`.
    var displayString: String {
        guard let ip = self.ipAddress, let port = self.port else { return self.description }
        return self.protocol == .inet ? "\(ip):\(port)" : "[\(ip)]:\(port)"
    }
}

import Base
package import HTTPWire
package import NIOCore

extension IPAddress {
    /// Extracts the IP address from a socket address, or returns nil for a Unix socket.
    package init?(_ address: SocketAddress?) {
        guard let address else { return nil }
        // In a `sockaddr`, the IP address comes after the family, the port and, for IPv6, the flow label.
        let range: Range<Int>? =
            switch address {
            case .v4: 4..<8
            case .v6: 8..<24
            case .unixDomainSocket: nil
            }
        guard let range else { return nil }
        let found = address.withSockAddr { pointer, size in
            IPAddress(
                bytes: UnsafeRawBufferPointer(rebasing: UnsafeRawBufferPointer(start: pointer, count: size)[range])
            )
        }
        guard let found else { return nil }
        self = found
    }
}

extension EffectiveClientInfo {
    init(_ address: SocketAddress?, isSecure: Bool) {
        self.init(address: IPAddress(address), port: UInt16(clamping: address?.port ?? 0), isSecure: isSecure)
    }
}

extension ProxyProtocolHeader.AddressAndPort {
    /// The IP address and port of a socket address; nil for a Unix socket's.
    package init?(_ address: SocketAddress?) {
        guard let found = IPAddress(address) else { return nil }
        self.init(found, port: UInt16(clamping: address?.port ?? 0))
    }
}

package import Base
package import NIOCore

extension Endpoint {
    package init(_ address: SocketAddress) {
        switch address {
        case .v4, .v6: self = .ip(address.ipAddress ?? "", port: address.port ?? 0)
        case .unixDomainSocket: self = .unix(address.pathname ?? "")
        }
    }

    /// The value of the HTTP `Host` header for this endpoint.
    package var hostHeader: String {
        if case .unix = self { "localhost" } else { self.text }
    }
}

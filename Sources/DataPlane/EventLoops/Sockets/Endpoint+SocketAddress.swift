package import ApusConfiguration
package import NIOCore

extension Endpoint {
    package init(_ address: SocketAddress) {
        switch address {
        case .v4, .v6: self = .ip(address.ipAddress ?? "", port: address.port ?? 0)
        case .unixDomainSocket: self = .unix(address.pathname ?? "")
        }
    }

    /// The same host with another port; unchanged if `port` is nil.
    package func replacing(port: Int?) -> Endpoint {
        guard let port else { return self }
        return switch self {
        case .ip(let host, _): .ip(host, port: port)
        case .host(let name, _): .host(name, port: port)
        case .unix: self
        }
    }

    /// The value of the HTTP `Host` header for this endpoint.
    package var hostHeader: String {
        if case .unix = self { "localhost" } else { self.text }
    }
}

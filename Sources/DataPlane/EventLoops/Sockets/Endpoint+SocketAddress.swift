package import ApusConfiguration
package import NIOCore

extension Endpoint {
    package init(_ address: SocketAddress) {
        switch address {
        case .v4, .v6: self = .ip(address.ipAddress ?? "", port: address.port ?? 0)
        case .unixDomainSocket: self = .unix(address.pathname ?? "")
        }
    }

    /// The endpoint that health checks of this backend address connect to.
    package func redirected(to target: HealthCheck.Target?) -> Endpoint {
        switch (self, target) {
        case (_, .address(let address)?): address
        case (.ip(let host, _), .port(let port)?): .ip(host, port: port)
        case (.host(let name, _), .port(let port)?): .host(name, port: port)
        default: self
        }
    }

    /// The value of the HTTP `Host` header for this endpoint.
    package var hostHeader: String {
        if case .unix = self { "localhost" } else { self.text }
    }
}

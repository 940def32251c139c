package import Base

extension Endpoint {
    package enum Purpose {
        /// A listening address: an IP address with a port, or a Unix socket.
        case listening
        /// An address to connect to, which may have a host name; the port cannot be 0.
        case connecting
        /// The address of a backend's health checks: an IP address with a nonzero port.
        case checking
        /// The gossip bind address: an IP address with a port.
        case gossip
        /// The address advertised to members: an IP address with a nonzero port.
        case advertising
        /// The address of a seed node for joining the cluster: an IP address or host name with a nonzero port.
        case joining
        /// A DNS server's address: an IP address with a port.
        case nameServer
    }
}

extension Endpoint.Purpose {
    /// Whether the address is bound locally, so that port 0 and wildcard addresses are allowed.
    var isBindAddress: Bool { self == .listening || self == .gossip }

    /// Whether the address may be a host name, to be resolved by DNS.
    var allowsHostNames: Bool { self == .connecting || self == .joining }

    var allowsUnixSockets: Bool { self == .listening || self == .connecting }

    /// An example of a valid address, shown in error messages.
    var exampleAddress: String {
        switch self {
        case .listening: "0.0.0.0:8080"
        case .connecting, .checking: "10.0.1.10:8000"
        case .gossip: "0.0.0.0:7946"
        case .advertising, .joining: "10.0.0.5:7946"
        case .nameServer: "10.0.0.2:53"
        }
    }

    var examplePort: Int {
        switch self {
        case .listening: 8080
        case .connecting, .checking: 8000
        case .gossip, .advertising, .joining: 7946
        case .nameServer: 53
        }
    }

    /// The expected format, for error messages.
    package var expectedFormat: String {
        switch self {
        case .listening: "an IP address with a port, or unix:PATH"
        case .connecting: "HOST:PORT or unix:PATH"
        case .gossip, .advertising, .checking: "an IP address with a port"
        case .joining: "HOST:PORT"
        case .nameServer: "the IP address of a name server, with or without a port"
        }
    }
}

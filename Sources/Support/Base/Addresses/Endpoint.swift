/// An address that something listens on or connects to.
package enum Endpoint: Sendable, Hashable {
    /// A literal IPv4 or IPv6 address (without brackets) and a port, 0 to 65535; 0 lets the kernel choose.
    case ip(String, port: Int)
    /// A host name, resolved when the node starts; allowed only for backends and cluster seeds.
    case host(String, port: Int)
    /// The absolute path of a Unix domain socket, written `unix:/path`.
    case unix(String)

    /// The address as users write it: `127.0.0.1:9901`, `[::1]:9901`, `name:9901` or `unix:/path`.
    package var text: String {
        switch self {
        case .ip(let address, let port):
            address.utf8.contains(UInt8(ascii: ":")) ? "[\(address)]:\(port)" : "\(address):\(port)"
        case .host(let name, let port): "\(name):\(port)"
        case .unix(let path): "unix:\(path)"
        }
    }

    /// The normalized form, such as `[fd00::7]:8000` for `[FD00:0::7]:8000`.
    package var canonical: Endpoint {
        switch self {
        // Only IPv6 addresses need normalizing; an IPv4 address has a single valid spelling.
        case .ip(let text, let port) where text.utf8.contains(UInt8(ascii: ":")):
            .ip(ScopedIPAddress(v6: text)?.text ?? text, port: port)
        case .ip: self
        case .host(let name, let port):
            .host(String(name.hasSuffix(".") ? name.dropLast() : name[...]).lowercased(), port: port)
        case .unix: self
        }
    }

    /// Whether the endpoint is reachable only from this host.
    package var isLocalOnly: Bool {
        switch self {
        case .unix: true
        case .host(let name, _): name.lowercased() == "localhost"
        case .ip(let text, _): ScopedIPAddress(text)?.address.isLoopback == true
        }
    }

    /// Whether both are the same address, or wildcard addresses with the same port.
    package func isEquivalent(to other: Endpoint) -> Bool {
        guard case .ip(let host, let port) = self, case .ip(let otherHost, port: port) = other, port > 0,
            let one = ScopedIPAddress(host), let another = ScopedIPAddress(otherHost)
        else { return self == other }
        return one == another || one.address.isWildcard && another.address.isWildcard
    }
}

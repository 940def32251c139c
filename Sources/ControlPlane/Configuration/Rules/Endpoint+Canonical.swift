import Base

extension Endpoint {
    /// The maximum length in bytes of an address shared between nodes.
    private static let maxGossipedAddressLength = 255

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

    /// Parses a backend address for use across the cluster.
    ///
    /// - Parameter text: `HOST:PORT` or `unix:PATH`.
    /// - Returns: The address in its ``canonical`` form.
    /// - Throws: An error that says how to correct the address.
    package static func parseBackend(_ text: String) throws(AddressParseError) -> Endpoint {
        let endpoint = try Endpoint(text, for: .connecting).canonical
        guard endpoint.text.utf8.count <= maxGossipedAddressLength else {
            throw AddressParseError(remedy: "an address must be at most \(maxGossipedAddressLength) bytes")
        }
        return endpoint
    }
}

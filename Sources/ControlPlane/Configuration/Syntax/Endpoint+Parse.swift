package import Base

/// An address parse error, with a suggested fix that becomes the second half of the error message.
package struct AddressParseError: Error, Equatable {
    package var remedy: String
}

extension Endpoint {
    /// The maximum Unix socket path length on Linux (`sun_path` without its NUL).
    private static let maxUnixPathBytes = 107

    package init(_ text: String, for purpose: Purpose) throws(AddressParseError) {
        if let ipv4 = Self.parseIPv4(text, for: purpose) {
            self = ipv4
        } else if text.hasPrefix("unix:") || text.hasPrefix("/"), !purpose.allowsUnixSockets {
            let peers = purpose == .nameServer ? "name servers" : "members"
            throw AddressParseError(remedy: "\(peers) cannot use Unix sockets; write an IP address and a port")
        } else if text.hasPrefix("unix:") {
            self = .unix(try Self.validatedUnixPath(String(text.dropFirst(5))))
        } else if text.containsURL {
            throw AddressParseError(remedy: "remove the URL scheme and path")
        } else if text.hasPrefix("/") {
            throw AddressParseError(remedy: "write unix:PATH for a Unix socket")
        } else if let list = DiagnosticFormatter.suggestedYAMLList(for: text) {
            throw AddressParseError(
                remedy: purpose.allowsHostNames ? "write a list: \(list)" : "only one address is allowed"
            )
        } else if text.hasPrefix("[") {
            self = try Self.parseBracketedIPv6(text, for: purpose)
        } else {
            self = try Self.parseHostAndPort(text, for: purpose)
        }
    }

    /// A canonical string for comparing addresses; nil for port 0, where the kernel assigns a new port on each bind.
    package var canonicalAddressKey: String? {
        switch self {
        case .ip(_, port: 0): nil
        case .ip: canonical.text
        case .host(let name, let port): "\(name.lowercased()):\(port)"
        case .unix(let path): path
        }
    }

    /// The fast path for an IPv4 address and port, since lists may have thousands; nil for anything else.
    private static func parseIPv4(_ text: String, for purpose: Purpose) -> Endpoint? {
        guard let colon = text.utf8.firstIndex(of: UInt8(ascii: ":")), ScopedIPAddress(v4: text[..<colon]) != nil,
            let port = try? parsePort(text[colon...].dropFirst(), for: purpose)
        else { return nil }
        return .ip(String(text[..<colon]), port: port)
    }

    private static func validatedUnixPath(_ path: String) throws(AddressParseError) -> String {
        guard path.hasPrefix("/"), path.utf8.count > 1 else {
            throw AddressParseError(
                remedy: "the path of a Unix socket must be absolute, such as unix:/run/apus/app.sock"
            )
        }
        guard path.utf8.count <= maxUnixPathBytes else {
            throw AddressParseError(remedy: "the path of a Unix socket must be at most \(maxUnixPathBytes) bytes")
        }
        guard NameSyntax.isPrintable(path) else {
            throw AddressParseError(remedy: "remove the control characters")
        }
        return path
    }

    private static func parseBracketedIPv6(_ text: String, for purpose: Purpose) throws(AddressParseError) -> Endpoint {
        guard let close = text.firstIndex(of: "]") else {
            throw AddressParseError(remedy: "the closing ] is missing")
        }
        let address = text[text.index(after: text.startIndex)..<close]
        guard ScopedIPAddress(v6: address) != nil else {
            throw AddressParseError(remedy: "the text in brackets is not an IPv6 address")
        }
        let rest = text[text.index(after: close)...]
        guard rest.hasPrefix(":") else {
            throw AddressParseError(remedy: "add a port, such as \(text.prefix(through: close)):\(purpose.examplePort)")
        }
        return .ip(String(address), port: try parsePort(rest.dropFirst(), for: purpose))
    }

    private static func parseHostAndPort(_ text: String, for purpose: Purpose) throws(AddressParseError) -> Endpoint {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count <= 2 else {
            throw AddressParseError(remedy: "put an IPv6 address in brackets, such as \"[::1]:\(purpose.examplePort)\"")
        }
        guard parts.count == 2 else {
            throw AddressParseError(remedy: "a host and a port are needed, such as \(purpose.exampleAddress)")
        }
        let host = String(parts[0])
        let port = try parsePort(parts[1], for: purpose)
        if host.isEmpty || host == "*" {
            throw AddressParseError(
                remedy: purpose.isBindAddress
                    ? "write 0.0.0.0:\(port) for all IPv4 addresses or \"[::]:\(port)\" for all addresses"
                    : "the host is missing"
            )
        }
        let name = host.hasSuffix(".") ? String(host.dropLast()) : host
        guard let last = name.split(separator: ".").last, !last.allSatisfy(\.isNumber) else {
            throw AddressParseError(remedy: "an IPv4 address must be four numbers 0 to 255 without leading zeros")
        }
        guard purpose.allowsHostNames else {
            throw AddressParseError(remedy: "host names are not resolved here; write an IP address")
        }
        guard NameSyntax.isDomain(name) else {
            throw AddressParseError(remedy: "\(DiagnosticFormatter.quoted(host)) is not a valid host name")
        }
        return .host(host, port: port)
    }

    private static func parsePort(_ text: Substring, for purpose: Purpose) throws(AddressParseError) -> Int {
        let range = purpose.isBindAddress ? 0...65_535 : 1...65_535
        guard text.utf8.count <= 5, let port = QuantitySyntax.parseInteger(String(text)), range.contains(port) else {
            throw AddressParseError(remedy: "the port must be \(range.lowerBound) to \(range.upperBound)")
        }
        return port
    }

    /// The maximum length in bytes of an address shared between nodes.
    private static let maxGossipedAddressLength = 255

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

import Base

/// The contents of `/etc/hosts` (hosts(5)).
struct HostsFile: Sendable {
    /// Addresses by names in lower case, in the file's order.
    private var addresses: [String: [ScopedIPAddress]] = [:]

    /// Parses the file's text; like the system's resolver, ignores entries without a valid address.
    init(_ text: String) {
        for line in text.split(whereSeparator: \.isNewline) {
            let words = line.prefix { $0 != "#" }.split(whereSeparator: \.isWhitespace)
            guard let first = words.first, let address = ScopedIPAddress(String(first)) else { continue }
            for name in words.dropFirst() {
                let known = addresses[name.lowercased(), default: []]
                if !known.contains(address) { addresses[name.lowercased()] = known + [address] }
            }
        }
    }

    /// The addresses of a name; nil when the file does not have it.
    ///
    /// `localhost`, and names that end in `.localhost`, have addresses of both families: those in the file, and the loopback
    /// address for a missing family (RFC 6761, 6.3).
    func addresses(of name: String) -> [ScopedIPAddress]? {
        let name = (name.hasSuffix(".") ? String(name.dropLast()) : name).lowercased()
        let known = addresses[name] ?? []
        guard name == "localhost" || name.hasSuffix(".localhost") else { return known.isEmpty ? nil : known }
        return known + Self.loopbackAddresses.filter { own in !known.contains { $0.isIPv6 == own.isIPv6 } }
    }

    private static let loopbackAddresses = ["::1", "127.0.0.1"].compactMap { ScopedIPAddress($0) }
}

import ApusConfiguration
import Base
import HTTPClient
import HTTPWire
import Statistics

/// A validated `RequestDryRunQuery`, in the form in which a client would send it.
struct SimulatedRequest: Sendable {
    enum Scheme: String {
        case http, https, tcp, tls, udp

        var isSecure: Bool { self == .https || self == .tls }
        var isHTTP: Bool { self == .http || self == .https }
        fileprivate var defaultPort: Int { self.isSecure ? 443 : 80 }
    }

    /// An address reserved for documentation (RFC 5737), which stands for any client on the internet.
    private static let defaultClientAddress = "203.0.113.1"

    let scheme: Scheme
    let port: Int
    let clientAddress: IPAddress
    /// The TLS ClientHello; nil for a plaintext scheme.
    let clientHello: ClientHello?
    let head: [UInt8]
    let body: [UInt8]
    /// The URL's host, if that is an IP address.
    private let serverAddress: IPAddress?
    private let listenerName: String?

    init(_ query: RequestDryRunQuery) throws(InvalidDryRunQueryError) {
        let name = query.url.prefix { $0 != ":" }
        let rest = Self.escaped(query.url.dropFirst(name.count).prefix { $0 != "#" })
        guard let scheme = Scheme(rawValue: name.lowercased()),
            let url = HTTPURL((scheme.isSecure ? "https" : "http") + rest)
        else {
            throw InvalidDryRunQueryError(
                "the URL must be SCHEME://HOST[:PORT][/PATH], with the scheme http, https, tcp, tls or udp"
            )
        }
        guard let client = IPAddress(query.client ?? Self.defaultClientAddress) else {
            throw InvalidDryRunQueryError("the client must be an IP address such as 192.0.2.7")
        }
        (self.scheme, self.port, self.clientAddress, self.listenerName) = (scheme, url.port, client, query.listener)
        self.serverAddress = IPAddress(url.host)
        // SNI has neither IP addresses nor a trailing dot (RFC 6066 section 3).
        let serverName = self.serverAddress == nil ? String(url.host.dropLast(url.host.hasSuffix(".") ? 1 : 0)) : nil
        let protocols = query.alpn ?? (scheme == .https ? ["http/1.1"] : [])
        self.clientHello = scheme.isSecure ? ClientHello(serverName: serverName, alpnProtocols: protocols) : nil
        self.head = try Self.head(of: query, at: url)
        self.body = Array((query.body ?? "").utf8)
    }

    /// Percent-encodes spaces, control characters and non-ASCII text, as browsers do.
    private static func escaped(_ text: Substring) -> String {
        text.utf8.map { byte -> String in
            if (0x21...0x7E).contains(byte) { return String(Unicode.Scalar(byte)) }
            return (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
        }.joined()
    }

    private static func head(of query: RequestDryRunQuery, at url: HTTPURL) throws(InvalidDryRunQueryError) -> [UInt8] {
        let method = query.method ?? (query.body == nil ? "GET" : "POST")
        guard !method.isEmpty, Array(method.utf8).withUnsafeBytes({ HeaderSyntax.isToken($0) }) else {
            throw InvalidDryRunQueryError("the method must be one word such as GET")
        }
        var lines = query.headers ?? []
        guard lines.allSatisfy({ $0.contains(":") && !$0.utf8.contains(0x0D) && !$0.utf8.contains(0x0A) }) else {
            throw InvalidDryRunQueryError("each header must be one line such as 'Accept: text/html'")
        }
        let names = Set(lines.map { line in line.prefix { $0 != ":" }.lowercased() })
        if !names.contains("host") { lines.insert("Host: \(url.hostHeader)", at: 0) }
        if let body = query.body, names.isDisjoint(with: ["content-length", "transfer-encoding"]) {
            lines.append("Content-Length: \(body.utf8.count)")
        }
        return Array("\(method) \(url.target) HTTP/1.1\r\n\(lines.joined(separator: "\r\n"))\r\n\r\n".utf8)
    }

    /// Selects the listener by name, or else by the URL's port and address.
    ///
    /// If an HTTP URL uses its default port and no listener has that port, the listener is selected by scheme, since
    /// public ports are often mapped to others.
    func selectListener(among listeners: [Listener], addresses: (Listener) -> [Endpoint])
        throws(InvalidDryRunQueryError)
        -> Listener
    {
        var found = listeners.filter { $0.name == self.listenerName }
        if self.listenerName == nil {
            let ranks = listeners.map { self.addressMatchRank(of: $0, at: addresses($0)) }
            let best = ranks.compactMap(\.self).max()
            found = zip(listeners, ranks).filter { $1 != nil && $1 == best }.map(\.0)
        }
        if found.count == 1 { return found[0] }
        guard !listeners.isEmpty else { throw InvalidDryRunQueryError("the configuration has no listeners") }
        let choices = (found.isEmpty ? listeners : found).map { listener in
            let texts = addresses(listener).map(\.text)
            return texts.isEmpty ? listener.name : "\(listener.name) (\(texts.joined(separator: ", ")))"
        }
        let problem =
            self.listenerName.map { "no listener is named \($0)" }
            ?? (found.isEmpty ? "no listener matches the URL" : "several listeners match the URL")
        throw InvalidDryRunQueryError("\(problem); choose one with --listener: \(choices.joined(separator: ", "))")
    }

    /// How a listener matches the URL, from worst to best.
    private enum Rank: Comparable { case scheme, port, wildcardAddress, address }

    private func addressMatchRank(of listener: Listener, at addresses: [Endpoint]) -> Rank? {
        guard (listener.udpSessionLimits != nil) == (self.scheme == .udp) else { return nil }
        let ranks = addresses.compactMap { endpoint -> Rank? in
            guard case .ip(let host, self.port) = endpoint else { return nil }
            guard let wanted = self.serverAddress, let bound = IPAddress(host) else { return .port }
            if bound == wanted { return .address }
            return bound.isWildcard && (wanted.isIPv4 || !bound.isIPv4) ? .wildcardAddress : .port
        }
        let servesScheme =
            self.scheme.isHTTP && listener.tcpRoutes == nil && (listener.tls != nil) == self.scheme.isSecure
        return ranks.max() ?? (servesScheme && self.port == self.scheme.defaultPort ? .scheme : nil)
    }
}

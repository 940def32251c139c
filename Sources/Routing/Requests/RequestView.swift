package import HTTPWire

/// The identity that a client has proven by its certificate, as far as conditions and templates need it.
package protocol ClientIdentity: AnyObject {
    /// The value of `X-Forwarded-Client-Cert`; empty without a client certificate.
    var certificate: [UInt8] { get }
    /// The subject of that certificate; empty without.
    var subject: String { get }
}

/// A parsed request and who sent it, as conditions, keys and limits look at it; it must not outlive the call that it is made for.
package struct RequestView {
    package unowned(unsafe) let parser: HeadParser
    /// The bytes of the head.
    package let bytes: UnsafeRawBufferPointer
    package var client: RequestClient
    /// The identity that the client has proven; nil for one without TLS.
    package unowned(unsafe) let identity: (any ClientIdentity)?
    /// The trusted proxies, where one of them sent the request; nil where the client did.
    package let proxies: AddressSet?
    /// The maps of the configuration; nil without any.
    package unowned(unsafe) let maps: LoopMaps?
    /// The fields that say who the client is; nil where its listener has none.
    package unowned(unsafe) let proven: ProvenFields?

    /// The request whose head a parser has just read.
    package init(
        _ parser: HeadParser,
        _ bytes: UnsafeRawBufferPointer,
        client: RequestClient = RequestClient(),
        identity: (any ClientIdentity)? = nil,
        proxies: AddressSet? = nil,
        maps: LoopMaps? = nil,
        proven: ProvenFields? = nil
    ) {
        self.parser = parser
        self.bytes = bytes
        self.client = client
        self.identity = identity
        self.proxies = proxies
        self.maps = maps
        self.proven = proven
    }

    /// The host that the client asked for, with its port if it named one: a trusted proxy may name another than the request's.
    package var askedHost: UnsafeRawBufferPointer {
        self.proxies.flatMap { ForwardedClient.host(self.parser, in: self.bytes, trusted: $0) }
            ?? self.parser.request.authority.slice(of: self.bytes)
    }

    /// The port that the client sent its request to.
    package var askedPort: String {
        let (head, client) = (self.parser.request, self.client)
        if client.askedPort != 0 { return "\(client.askedPort)" }
        if client.forwardedPort != 0 { return "\(client.forwardedPort)" }
        guard head.port.isEmpty else { return String(decoding: head.port.slice(of: self.bytes), as: UTF8.self) }
        return "\(client.schemePort)"
    }

    /// The path as it was written: an absolute target may leave it out, which means `/` (RFC 9110 section 4.2.3).
    package var path: UnsafeRawBufferPointer {
        let path = self.parser.request.path
        guard path.isEmpty else { return path.slice(of: self.bytes) }
        return UnsafeRawBufferPointer("/")
    }
}

extension RequestView {
    /// The host as routes name it: in lower case, without a port or a final dot.
    package var normalizedHost: String {
        let name = self.parser.request.host.slice(of: self.bytes)
        return String(decoding: name.dropLast(name.last == UInt8(ascii: ".") ? 1 : 0), as: UTF8.self).lowercased()
    }
}

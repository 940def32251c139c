/// Determines the real client from the forwarding headers of trusted proxies.
package enum ForwardedClientResolver {
    /// The maximum number of proxy hops to follow in forwarding headers, far more than any real proxy chain has.
    package static let maxHops = 64

    /// Resolves the client of the last parsed request, which came from a trusted proxy.
    ///
    /// `Forwarded` (RFC 7239) is used only without a trusted `X-Forwarded-For`, `-Proto` or `-Host`, because a proxy
    /// that sets those may pass a spoofed `Forwarded` through.
    ///
    /// - Parameters:
    ///   - parser: The request's parser.
    ///   - bytes: The request's bytes.
    ///   - peer: The direct peer, and which of its headers are trusted.
    ///   - trustedProxies: The trusted proxies.
    /// - Returns: The client. Values that no trusted proxy reports are taken from `peer`.
    package static func resolveClient(
        _ parser: HeadParser,
        in bytes: UnsafeRawBufferPointer,
        peer: EffectiveClientInfo,
        trustedProxies: TrustedProxies
    ) -> EffectiveClientInfo {
        let element = forwardedElementForClient(parser, in: bytes, peer: peer, trustedProxies: trustedProxies)
        var client = peer
        client.isFromForwardedHeader = element != nil
        if let endpoint = clientEndpoint(
            parser,
            in: bytes,
            peer: peer,
            trustedProxies: trustedProxies,
            forwardedElement: element
        ) {
            (client.address, client.port, client.isForwarded) = (endpoint.address, endpoint.port, true)
        }
        if let scheme = parser.firstValue(of: .xForwardedProto, in: bytes).map(firstListItem) ?? element?.scheme {
            client.isSecure = ASCII.equals(scheme, "https") || ASCII.equals(scheme, "wss")
        }
        if peer.trustedHeaders.contains(.xForwardedPort),
            let port = parser.firstValue(of: .xForwardedPort, in: bytes).map(firstListItem)
        {
            client.forwardedDestinationPort = UInt16(String(decoding: port, as: UTF8.self)) ?? 0
        }
        let host = peer.trusts(.xForwardedHost) ? parser.firstValue(of: .xForwardedHost, in: bytes) : nil
        if let host = host.map(firstListItem) ?? element?.host {
            client.forwardedHostPort = port(of: host) ?? (client.isSecure ? 443 : 80)
        }
        return client
    }

    /// Whether the peer, or a hop that trusted proxies report, is in `hops`.
    static func hasHop(
        in hops: AddressSet,
        _ parser: HeadParser,
        in bytes: UnsafeRawBufferPointer,
        peer: EffectiveClientInfo,
        trustedProxies: TrustedProxies
    ) -> Bool {
        if hops.contains(peer.address) { return true }
        guard peer.trusts(.xForwardedFor) else { return false }
        let element = forwardedElementForClient(
            parser,
            in: bytes,
            peer: peer,
            trustedProxies: trustedProxies,
            stoppingAt: hops
        )
        let last = clientEndpoint(
            parser,
            in: bytes,
            peer: peer,
            trustedProxies: trustedProxies,
            stoppingAt: hops,
            forwardedElement: element
        )
        return last.map { hops.contains($0.address) } ?? false
    }

    /// The port in a `host:port` string, if any.
    private static func port(of host: UnsafeRawBufferPointer) -> UInt16? {
        guard let base = host.baseAddress else { return nil }
        let end = HostAndPortValidator.hostEnd(base, from: 0, to: host.count)
        return end < 0 ? nil : UInt16(String(decoding: host[end...].dropFirst(), as: UTF8.self))
    }

    /// The host and optional port from `Forwarded`; nil if missing, invalid or not trusted.
    ///
    /// `client` is the result of `resolveClient`.
    package static func forwardedHost(
        _ parser: HeadParser,
        in bytes: UnsafeRawBufferPointer,
        client: EffectiveClientInfo,
        trustedProxies: TrustedProxies
    ) -> UnsafeRawBufferPointer? {
        guard client.isFromForwardedHeader,
            let host = forwardedElementForClient(parser, in: bytes, peer: client, trustedProxies: trustedProxies)?.host,
            let base = host.baseAddress,
            HostAndPortValidator.hostEnd(base, from: 0, to: host.count) > 0
        else { return nil }
        return host
    }

    /// The client's address and port; nil if no trusted proxy reports them.
    ///
    /// Each proxy appends its peer to `X-Forwarded-For`, so the list is read right to left and the first untrusted
    /// address is the client. If all are trusted, the leftmost is used. An entry that is not an address (`unknown`, an
    /// obfuscated name) stops the search at the proxy that added it. With a hop count, only the entry at that position
    /// can be the client.
    private static func clientEndpoint(
        _ parser: HeadParser,
        in bytes: UnsafeRawBufferPointer,
        peer: EffectiveClientInfo,
        trustedProxies: TrustedProxies,
        stoppingAt stops: AddressSet? = nil,
        forwardedElement: ForwardedElement?
    ) -> ProxyProtocolHeader.AddressAndPort? {
        if peer.trustedHeaders.contains(.xRealIP), let value = parser.firstValue(of: .xRealIP, in: bytes),
            let endpoint = ForwardedAddressParser.parseEndpoint(value)
        {
            return endpoint
        }
        guard peer.trusts(.xForwardedFor), parser.hasHeader(.xForwardedFor) else { return forwardedElement?.endpoint }
        var walk = ProxyChainWalker(trusted: trustedProxies, stops: stops)
        for index in stride(from: parser.headerCount - 1, through: 0, by: -1)
        where parser.header(index).knownHeader == .xForwardedFor {
            if !walk.walkAddressList(parser.header(index).value.slice(of: bytes)) { break }
        }
        return walk.endpoint
    }

    /// The `Forwarded` element that describes the client, searched right to left; nil if the header is ignored.
    private static func forwardedElementForClient(
        _ parser: HeadParser,
        in bytes: UnsafeRawBufferPointer,
        peer: EffectiveClientInfo,
        trustedProxies: TrustedProxies,
        stoppingAt stops: AddressSet? = nil
    ) -> ForwardedElement? {
        guard peer.trustedHeaders.contains(.forwardedFallback) else { return nil }
        var others = KnownHeaderSet(.xForwardedFor, .xForwardedProto)
        if peer.trusts(.xForwardedHost) { others.insert(.xForwardedHost) }
        let trustsHost = peer.trusts(.xForwardedHost) || peer.trusts(.forwarded)
        guard !(0..<parser.headerCount).contains(where: { others.contains(parser.header($0).knownHeader) }) else {
            return nil
        }
        var found: ForwardedElement?
        var walk = ProxyChainWalker(trusted: trustedProxies, stops: stops)
        for index in stride(from: parser.headerCount - 1, through: 0, by: -1)
        where parser.header(index).knownHeader == .forwarded {
            for element in ForwardedElement.parseAll(of: parser.header(index).value.slice(of: bytes)).reversed() {
                let shouldContinue = walk.visitHop(element.endpoint)
                // Keep the element even without an address: a proxy that hides the client's address may still report
                // the scheme and host.
                found = element
                found?.endpoint = walk.endpoint
                if !trustsHost { found?.host = nil }
                if !shouldContinue { return found }
            }
        }
        // A list that is shorter than the hop count does not describe the client.
        return trustedProxies.hops == nil ? found : nil
    }

    private static func firstListItem(_ list: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        // Each proxy appends to a forwarding header, so the first list item describes the original client.
        ForwardedAddressParser.trimmed(UnsafeRawBufferPointer(rebasing: list.prefix { $0 != Octet.comma }))
    }

    /// Follows the addresses of proxies back to the client.
    private struct ProxyChainWalker {
        let trusted: TrustedProxies
        /// The addresses that end the walk even if they are trusted.
        let stops: AddressSet?
        var endpoint: ProxyProtocolHeader.AddressAndPort?
        var hopCount = 0

        /// Walks an address list right to left.
        ///
        /// Returns false once the client is found.
        mutating func walkAddressList(_ value: UnsafeRawBufferPointer) -> Bool {
            var end = value.count
            while true {
                var start = end
                while start > 0, value[start - 1] != Octet.comma { start -= 1 }
                guard
                    visitHop(ForwardedAddressParser.parseEndpoint(UnsafeRawBufferPointer(rebasing: value[start..<end])))
                else {
                    return false
                }
                if start == 0 { return true }
                end = start - 1
            }
        }

        mutating func visitHop(_ next: ProxyProtocolHeader.AddressAndPort?) -> Bool {
            hopCount += 1
            if let hops = trusted.hops {
                guard hopCount == Int(hops) || next != nil && stops?.contains(next?.address) == true else {
                    return true
                }
                endpoint = next
                return false
            }
            guard hopCount <= ForwardedClientResolver.maxHops, let next else { return false }
            endpoint = next
            return trusted.contains(next.address) && stops?.contains(next.address) != true
        }
    }
}

extension HeadParser {
    /// Whether the last parsed request has this header.
    package func hasHeader(_ knownHeader: KnownHeader) -> Bool {
        (0..<headerCount).contains { header($0).knownHeader == knownHeader }
    }

    /// The first value of this header in the last parsed request, if any.
    func firstValue(of knownHeader: KnownHeader, in bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        for index in 0..<headerCount where header(index).knownHeader == knownHeader {
            return header(index).value.slice(of: bytes)
        }
        return nil
    }
}

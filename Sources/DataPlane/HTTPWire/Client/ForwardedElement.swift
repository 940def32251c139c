/// One element of the `Forwarded` header, describing one proxy hop (RFC 7239, section 4).
struct ForwardedElement {
    /// The `for` parameter of the Forwarded header: the hop's client, if it is an IP address.
    var endpoint: ProxyProtocolHeader.AddressAndPort?
    /// The `proto` parameter of the Forwarded header, such as `https`.
    var scheme: UnsafeRawBufferPointer?
    /// The `host` parameter of the Forwarded header: the Host that the proxy received.
    var host: UnsafeRawBufferPointer?

    /// Parses a header value into its elements.
    ///
    /// Quoted commas and semicolons are not separators. A value with an unterminated quote is ignored.
    static func parseAll(of value: UnsafeRawBufferPointer) -> [ForwardedElement] {
        var elements: [ForwardedElement] = []
        var current = ForwardedElement()
        var start = 0
        var isQuoted = false
        var offset = 0
        while offset < value.count {
            let byte = value[offset]
            if isQuoted {
                if byte == Octet.backslash { offset += 1 } else if byte == Octet.quote { isQuoted = false }
            } else if byte == Octet.quote {
                isQuoted = true
            } else if byte == Octet.comma || byte == Octet.semicolon {
                current.parsePair(UnsafeRawBufferPointer(rebasing: value[start..<offset]))
                start = offset + 1
                if byte == Octet.comma {
                    elements.append(current)
                    current = ForwardedElement()
                }
            }
            offset += 1
        }
        if isQuoted { return [ForwardedElement()] }
        current.parsePair(UnsafeRawBufferPointer(rebasing: value[start...]))
        return elements + [current]
    }

    /// Stores the value of a pair `name=value`, which may be in quotes.
    private mutating func parsePair(_ pair: UnsafeRawBufferPointer) {
        let pair = ForwardedAddressParser.trimmed(pair)
        guard let equals = pair.firstIndex(of: Octet.equals) else { return }
        let name = UnsafeRawBufferPointer(rebasing: pair[..<equals])
        var text = pair[(equals + 1)...]
        if text.count >= 2, text.first == Octet.quote, text.last == Octet.quote { text = text.dropFirst().dropLast() }
        let value = UnsafeRawBufferPointer(rebasing: text)
        if ASCII.equals(name, "for") {
            endpoint = ForwardedAddressParser.parseEndpoint(value) ?? endpoint
        } else if ASCII.equals(name, "proto") {
            scheme = value
        } else if ASCII.equals(name, "host") {
            host = value
        }
    }
}

/// Decides which trailers may be forwarded (RFC 9110, section 6.5.1).
enum TrailerFilter {
    /// Whether a trailer with this name is forwarded.
    ///
    /// Framing, routing, control, conditional, authentication, content and hop-by-hop headers are dropped, because they
    /// could mislead a receiver that merges trailers into the headers.
    static func mayBeForwarded(_ name: UnsafeRawBufferPointer) -> Bool {
        !isFramingHeader(name) && !isControlHeader(name) && !isConditionalHeader(name) && !isAuthenticationHeader(name)
            && !isForwardingHeader(name)
    }

    /// Whether the name is a hop-by-hop header or Content-Length, which no HTTP version allows as trailers.
    static func isAlwaysForbidden(_ name: UnsafeRawBufferPointer) -> Bool {
        switch KnownHeader(name) {
        case .connection, .keepAlive, .proxyConnection, .te, .transferEncoding, .upgrade, .contentLength: true
        default: false
        }
    }

    private static func isFramingHeader(_ name: UnsafeRawBufferPointer) -> Bool {
        switch name.count {
        case 2: ASCII.equals(name, "te")
        case 4: ASCII.equals(name, "host")
        case 7: ASCII.equals(name, "upgrade") || ASCII.equals(name, "trailer")
        case 10: ASCII.equals(name, "connection") || ASCII.equals(name, "keep-alive")
        case 12: ASCII.equals(name, "content-type")
        case 13: ASCII.equals(name, "content-range")
        case 14: ASCII.equals(name, "content-length")
        case 16: ASCII.equals(name, "content-encoding") || ASCII.equals(name, "proxy-connection")
        case 17: ASCII.equals(name, "transfer-encoding")
        default: false
        }
    }

    private static func isControlHeader(_ name: UnsafeRawBufferPointer) -> Bool {
        switch name.count {
        case 3: ASCII.equals(name, "age")
        case 4: ASCII.equals(name, "date") || ASCII.equals(name, "vary")
        case 6: ASCII.equals(name, "expect") || ASCII.equals(name, "pragma")
        case 7: ASCII.equals(name, "expires") || ASCII.equals(name, "warning")
        case 8: ASCII.equals(name, "location")
        case 11: ASCII.equals(name, "retry-after")
        case 12: ASCII.equals(name, "max-forwards")
        case 13: ASCII.equals(name, "cache-control")
        default: false
        }
    }

    private static func isConditionalHeader(_ name: UnsafeRawBufferPointer) -> Bool {
        switch name.count {
        case 5: ASCII.equals(name, "range")
        case 8: ASCII.equals(name, "if-match") || ASCII.equals(name, "if-range")
        case 13: ASCII.equals(name, "if-none-match")
        case 17: ASCII.equals(name, "if-modified-since")
        case 19: ASCII.equals(name, "if-unmodified-since")
        default: false
        }
    }

    private static func isAuthenticationHeader(_ name: UnsafeRawBufferPointer) -> Bool {
        switch name.count {
        case 6: ASCII.equals(name, "cookie")
        case 10: ASCII.equals(name, "set-cookie")
        case 13: ASCII.equals(name, "authorization")
        case 16: ASCII.equals(name, "www-authenticate")
        case 18: ASCII.equals(name, "proxy-authenticate")
        case 19: ASCII.equals(name, "proxy-authorization")
        default: false
        }
    }

    private static func isForwardingHeader(_ name: UnsafeRawBufferPointer) -> Bool {
        switch name.count {
        case 3: ASCII.equals(name, "via")
        case 12: ASCII.equals(name, "proxy-status")
        default:
            KnownHeaderSet.forwardingHeaders.contains(KnownHeader(name))
                || ASCII.equals(name, "strict-transport-security")
        }
    }
}

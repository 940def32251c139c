/// How a response body is delimited (RFC 9112, section 6.3).
package enum ResponseFraming: Equatable, Sendable, BitwiseCopyable {
    /// No body: responses to HEAD, 1xx, 204 and 304.
    case none
    /// The body has this Content-Length in bytes, at most 2^62.
    case length(UInt64)
    case chunked
    /// The body ends when the connection closes.
    case untilClose
}

/// A parsed response head.
///
/// Strings are ranges into the input bytes.
package struct ResponseHead: Sendable, BitwiseCopyable {
    /// The status code, 100 to 999.
    package var status = 0
    /// The reason phrase; it may be empty.
    package var reason = ByteRange.empty
    /// The minor HTTP version, 0 or 1.
    ///
    /// Later 1.x versions are treated as HTTP/1.1.
    package var minorVersion: UInt8 = 1
    /// How the body is delimited.
    package var framing = ResponseFraming.none
    /// Whether the connection can be reused.
    ///
    /// Always false for a close-delimited body.
    package var keepAlive = false
    /// Whether the Connection header names hop-by-hop headers: any option other than close, keep-alive and upgrade.
    package var listsHopByHopHeaders = false
    /// Whether the response has Upgrade and lists it in Connection.
    package var hasUpgrade = false
}

/// The forms of a request target (RFC 9112, section 3.2).
///
/// The authority form is omitted because CONNECT is rejected.
package enum RequestTargetForm: Sendable, BitwiseCopyable {
    /// The origin form of a request target: `/path?query`.
    case origin
    /// The absolute form of a request target: `http://authority/path?query`.
    case absolute
    /// The asterisk form of a request target, `*`, valid only with OPTIONS.
    case asterisk
}

/// How a request body is delimited (RFC 9112, section 6.3).
package enum RequestFraming: Equatable, Sendable, BitwiseCopyable {
    case none
    /// The body has this Content-Length in bytes, at most 2^62.
    case length(UInt64)
    case chunked
}

/// A parsed request head.
///
/// Strings are ranges into the input bytes.
package struct RequestHead: Sendable, BitwiseCopyable {
    package var method = Method.other
    package var methodName = ByteRange.empty
    package var target = ByteRange.empty
    package var targetForm = RequestTargetForm.origin
    /// The path without its query; empty for an absolute form without one, `*` for the asterisk form.
    package var path = ByteRange.empty
    /// The query, without the `?`.
    package var query = ByteRange.empty
    /// Whether the target has a `?`.
    package var hasQuery = false
    /// The host and port from an absolute-form target, or else from the Host header; empty if neither is present.
    package var authority = ByteRange.empty
    /// The authority without its port; an IPv6 address keeps its brackets.
    package var host = ByteRange.empty
    /// The index of the Host header, or -1.
    package var hostHeaderIndex = -1
    /// The minor HTTP version, 0 or 1.
    ///
    /// Later 1.x versions are treated as HTTP/1.1.
    package var minorVersion: UInt8 = 1
    /// How the body is delimited.
    package var framing = RequestFraming.none
    /// Whether the client requests a persistent connection.
    package var keepAlive = false
    /// Whether the client waits for 100 (Continue) before it sends the body; never with HTTP/1.0.
    package var expectsContinue = false
    /// Whether the Connection header names hop-by-hop headers: any option other than close, keep-alive and upgrade.
    package var listsHopByHopHeaders = false
    /// Whether the request has Upgrade and lists it in Connection.
    ///
    /// Always false for HTTP/1.0.
    package var hasUpgrade = false
    /// Whether Authorization uses a connection-oriented scheme such as NTLM.
    package var usesNTLMOrNegotiateAuth = false

    /// The authority's port, without its colon; empty for none.
    package var port: ByteRange {
        authority.end > host.end ? ByteRange(from: host.end + 1, to: authority.end) : .empty
    }

    /// Whether there is a Host header.
    package var hasHost: Bool { hostHeaderIndex >= 0 }
}

/// Why a request to an HTTP/2 backend failed.
package enum HTTP2BackendError: Error {
    /// The backend did not process the request, so it is always safe to retry (RFC 9113 section 8.7).
    case refused
    /// The backend reset the stream before responding, but kept the connection.
    case reset
    case malformed(InvalidResponseError)
    /// The backend does not support extended CONNECT (RFC 8441), which tunnels protocols such as WebSocket over HTTP/2.
    case tunnelingUnsupported
    /// The backend did not negotiate HTTP/2.
    case notNegotiated
}

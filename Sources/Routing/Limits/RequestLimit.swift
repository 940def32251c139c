package import HTTPWire

/// A limit that the requests of a listener or a route have to pass.
package enum RequestLimit: Sendable {
    /// `rate_limit`.
    case rate(RateLimiter)
    /// `client_limit`.
    case clients(ClientLimiter)
    /// A rule of `ban`.
    case ban(CountingRule)

    /// Whether the limit's key for a request needs fields of these names, which the proof of who the client is may bring yet.
    package func needs(_ names: FieldNames, of request: RequestView) -> Bool {
        let key =
            switch self {
            case .rate(let limiter): limiter.key
            case .clients(let limiter): limiter.key
            case .ban(let rule): rule.key
            }
        return request.proven?.isAsked(for: names) { _ = key.value(of: request) } == true
    }
}

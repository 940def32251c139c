package import HTTPWire
package import Routing

/// A limit that the requests of a listener or a route have to pass.
package enum RequestLimit: Sendable {
    /// A request rate limit (`rate_limit`).
    case rate(RateLimiter)
    /// A per-client concurrency limit (`client_limit`).
    case clients(ClientConcurrencyLimiter)
    /// A rule that bans clients for offenses (`ban`).
    case ban(CompiledBanRule)

    /// Whether the limit's key reads any of these headers, which authentication will later set to the user's identity.
    package func keyDependsOnHeaders(_ names: HeaderNameSet, of request: RequestView) -> Bool {
        let key =
            switch self {
            case .rate(let limiter): limiter.keyExtractor
            case .clients(let limiter): limiter.keyExtractor
            case .ban(let rule): rule.keyExtractor
            }
        return request.identityHeaders?.isAnyHeaderRead(among: names) { _ = key.keyHash(of: request) } == true
    }
}

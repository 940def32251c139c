import ApusConfiguration
import ClientLimits
import HTTPWire
import Routing
import Statistics

/// Runs the side-effect-free HTTP filters on an `apus explain` request, and lists the other filters without running them.
struct HTTPFilterChainDryRun {
    private(set) var results: [RequestDryRunReport.Filter] = []
    private(set) var skippedAuthentication = false
    /// Whether the request is for an OIDC callback or logout path.
    private(set) var isOIDCCallbackOrLogout = false

    mutating func run(_ filter: any HTTPFilter, _ request: RequestView, _ context: FilterContext) -> FilterResult {
        switch filter {
        case let limit as IdentityAwareLimitFilter: return self.run(limit.filter, request, context)
        case is PostAuthLimitsFilter, is MisdirectedRequestFilter, is InvalidationFilter: return .next
        case let filter as AddressBanFilter:
            guard filter.banEnforcer.isBanned(request.client) else { return .next }
            return self.record(filterName: "bans", .reject(RequestRejection(.banned)))
        // This filter is safe to run: it counts offenses only when a request completes, which a simulated request never
        // does.
        case is BanRuleFilter: return self.record(filterName: "bans", filter.onRequest(request, context))
        case is ACMEChallengeFilter:
            return self.record(filterName: "ACME challenge", filter.onRequest(request, context))
        case is ProtectedFileFilter:
            return self.record(filterName: "protected_files", filter.onRequest(request, context))
        case is CORSPreflightFilter: return self.record(filterName: "cors", filter.onRequest(request, context))
        case is CompressionFilter: return self.record(filterName: "compression", filter.onRequest(request, context))
        case is CacheFilter, is AliasFilter, is DeferredResultFilter: return filter.onRequest(request, context)
        case let marker as ProtectionMarker:
            return marker.cause.map { self.recordSkipped(filterName: "protection", result: $0) } ?? .next
        case let filter as PurgeFilter:
            return filter.verdict(for: request).map { self.record(filterName: "purge_from", .respond($0.response)) }
                ?? .next
        case is StaticFileFilter:
            self.results.append(.init(name: "files", result: "looks up the requested file"))
            return filter.onRequest(request, context)
        case is OIDCEndpointFilter:
            // Calling this filter is safe: its side effects occur only in the asynchronous operation that it returns,
            // which is not run.
            guard case .suspend = filter.onRequest(request, context) else { return .next }
            self.isOIDCCallbackOrLogout = true
            return .reject(RequestRejection(.unauthorized))
        case is RateLimitDelayFilter: return .next
        case let filter as RateLimitFilter:
            let detail: String = filter.limiter.isStandalone ? "" : " (\(filter.limiter.limit.summary))"
            return self.recordSkipped(filterName: "rate_limit", result: "not run" + detail)
        case is ClientConcurrencyLimitFilter: return self.recordSkipped(filterName: "client_limit")
        case is MaxConcurrentRequestsFilter: return self.recordSkipped(filterName: "max_requests")
        case is MirrorFilter: return self.recordSkipped(filterName: "mirror")
        case let filter as CredentialFilter:
            self.skippedAuthentication = true
            let name = filter.authenticator is BasicAuthenticator ? "basic_auth" : "jwt"
            guard filter.credential(in: request, context) == nil else { return self.recordSkipped(filterName: name) }
            return self.recordSkipped(
                filterName: name,
                result: "not run; it would respond 401, because the request has no credentials"
            )
        case is ForwardAuthFilter, is OIDCSessionFilter:
            self.skippedAuthentication = true
            return self.recordSkipped(filterName: filter is ForwardAuthFilter ? "forward_auth" : "openid")
        default: return self.recordSkipped(filterName: "\(type(of: filter))")
        }
    }

    private mutating func record(filterName: String, _ result: FilterResult) -> FilterResult {
        let text = if case .next = result { "passes" } else { "responds" }
        self.results.append(.init(name: filterName, result: text))
        return result
    }

    private mutating func recordSkipped(filterName: String, result: String = "not run") -> FilterResult {
        self.results.append(.init(name: filterName, result: result))
        return .next
    }
}

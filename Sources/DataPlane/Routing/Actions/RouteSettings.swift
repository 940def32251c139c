package import ApusConfiguration
package import Balancing
package import FastCGI
package import HTTPWire

/// The route settings that apply for the lifetime of a request.
///
/// In-flight requests retain them across reloads, so they contain no pool or route indices.
package final class RouteSettings: Sendable {
    /// The changes to the forwarded request, if any.
    package let requestChanges: UpstreamRequestChanges?
    /// The request headers that the route sets or removes, which a client must not supply as trailers either.
    package let replacedRequestHeaders: HeaderNameSet
    /// The edits to response headers, if any.
    package let responseChanges: HeaderEdits?
    /// Overrides the pool's response timeout, in nanoseconds.
    package let responseTimeout: UInt64?
    /// Overrides the idle timeout, in nanoseconds.
    package let idleTimeout: UInt64?
    /// Overrides the body timeout, in nanoseconds.
    package let bodyTimeout: UInt64?
    /// Overrides the tunnel timeout, in nanoseconds.
    package let tunnelTimeout: UInt64?
    /// The time limit for the whole request and its response, in nanoseconds.
    package let requestTimeout: UInt64?
    /// The timeout for each backend attempt, in nanoseconds.
    package let attemptTimeout: UInt64?
    /// Overrides the listener's request body size limit, in bytes.
    package let maxBodySize: UInt64?
    /// Overrides the pool's retry settings.
    package let retryPolicy: RetryPolicy?
    /// Overrides the listener's allowed upgrade protocols.
    package let allowedUpgrades: AllowedUpgradeProtocols?
    /// The response policy of the route, or else of its listener, if any.
    package let responseSettings: CompiledResponseSettings?
    package let queuePriority: QueuePriority
    /// Whether requests appear in the access log.
    package let isLogged: Bool
    /// Whether each attempt carries its backend's host in the Host header.
    package let usesBackendHost: Bool
    /// The status of the route's `respond`, if it has one; for `readiness`, that of an unready node.
    package let respondStatus: Int?
    /// The applications of the route's FastCGI pools, by pool name.
    package let fastCGIByPool: [String: FastCGIApplication]

    init(_ route: Route, responsePolicy: CompiledResponseSettings?) {
        self.fastCGIByPool = route.fastCGIByPool
        self.isLogged = route.isLogged
        self.queuePriority =
            switch route.queuePriority {
            case .high: .high
            case .normal: .normal
            case .low: .low
            }
        self.usesBackendHost = route.rewrite.host == Route.Rewrite.backendHost
        self.respondStatus =
            switch route.target {
            case .respond(let response): response.reportsReadiness ? 503 : response.status
            default: nil
            }
        self.responseSettings = responsePolicy
        let headers = HeaderEdits(route.requestHeaders)
        let path = route.rewrite.path.map { PathRewrite($0, match: route.match) }
        let changesRequest = headers != nil || path != nil || route.rewrite.host != nil
        self.requestChanges =
            changesRequest
            ? UpstreamRequestChanges(
                headers: headers,
                host: route.rewrite.host,
                path: path,
                strippedPrefix: route.strippedPrefix
            ) : nil
        self.replacedRequestHeaders = HeaderNameSet(route.requestHeaders.droppedNames)
        self.responseChanges = HeaderEdits(route.responseHeaders)
        self.responseTimeout = route.timeouts.response?.nanoseconds
        self.idleTimeout = route.timeouts.idle?.nanoseconds
        self.bodyTimeout = route.timeouts.body?.nanoseconds
        self.tunnelTimeout = route.timeouts.tunnel?.nanoseconds
        self.requestTimeout = route.timeouts.request?.nanoseconds
        self.attemptTimeout = route.timeouts.attempt?.nanoseconds
        self.allowedUpgrades = route.allowedUpgradeProtocols.map { AllowedUpgradeProtocols($0) }
        self.maxBodySize =
            switch route.limits.bodySize {
            case nil: nil
            case .unlimited: .max
            case .bytes(let size): UInt64(size)
            }
        self.retryPolicy = route.retries.map { RetryPolicy($0) }
    }
}

extension Route {
    /// The path prefix stripped before forwarding; empty if the prefix is replaced with an unrelated one.
    ///
    /// Rewriting `/api/v1` to `/v1` strips `/api`.
    var strippedPrefix: String {
        guard let old = self.match.pathPrefix?.withoutTrailingSlashes else { return "" }
        let new: String
        switch self.rewrite.path {
        case .prefix(let text), .start(let text): new = text.withoutTrailingSlashes
        case .whole, nil: return ""
        }
        return old.hasSuffix(new) ? String(old.dropLast(new.count)) : ""
    }
}

extension Route.Match {
    /// The value of `path_prefix` or `path_starts_with`.
    var pathPrefix: String? {
        switch self.path {
        case .prefix(let text), .startsWith(let text): text
        case .exact, .regex, nil: nil
        }
    }
}

extension String {
    fileprivate var withoutTrailingSlashes: String { String(self.reversed().drop { $0 == "/" }.reversed()) }
}

extension HeaderEdits {
    /// Compiles configured header changes; nil if there are none.
    convenience init?(_ changes: Route.HeaderChanges) {
        guard !changes.isEmpty else { return nil }
        self.init(
            droppedNames: changes.droppedNames,
            variants: HeaderNameSpellingMatcher(changes),
            cookies: CookieNameSet(changes.removedCookies),
            lines: (changes.set + changes.add).map { ($0.name, $0.value) }
        )
    }
}

extension HeaderNameSpellingMatcher {
    /// Compiles `remove_variants`, which also removes header spellings such as `X_User` for `X-User`.
    ///
    /// Returns nil if there are no such spellings to remove.
    package convenience init?(_ changes: Route.HeaderChanges) {
        let names = changes.droppedNames.filter { $0.utf8.contains(where: "-_.".utf8.contains) }
        guard let variants = changes.removedVariants, variants != .off, !names.isEmpty else { return nil }
        self.init(of: names, includesUnderscores: variants == .all)
    }
}

extension PathRewrite {
    /// Compiles a configured path change for a route with this `match`.
    init(_ change: Route.PathChange, match: Route.Match) {
        // Configuration validation allows a prefix rewrite only on a route that matches a prefix.
        let matched: String = match.pathPrefix ?? "/"
        switch change {
        case .whole(let path): self.init(whole: path)
        case .prefix(let prefix): self.init(replacementPrefix: prefix, replacing: matched)
        case .start(let start): self.init(start: start, replacing: matched)
        }
    }
}

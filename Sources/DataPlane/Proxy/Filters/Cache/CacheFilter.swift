import ApusConfiguration
import Backends
import Base
import Caching
import HTTPWire
import Routing

/// Serves a route's requests from the node's cache; ``CacheLookup`` handles each request.
final class CacheFilter: HTTPFilter {
    let cache: ResponseCache
    let store: CacheStore
    let identity: RouteIdentity
    let storageRules: StorageRules
    /// False if the route removes or replaces `Cache-Status`.
    let addsStatus: Bool
    private let requestRules: RequestRules
    private let authenticates: Bool
    private let removesCertificate: Bool

    /// Returns nil if the route does not cache.
    init?(_ route: Route, of listener: Listener, cache: ResponseCache) {
        guard route.isCached(under: listener.responseSettings) else { return nil }
        let responses: ResponseSettings = route.responseSettings.inheriting(from: listener.responseSettings)
        let changes: Route.HeaderChanges = route.responseHeaders
        let removesCookies: Bool = changes.remove.contains("set-cookie")
        (self.cache, self.store) = (cache, cache.store)
        self.identity = cache.routes.identity(of: route, listener: listener.name, responses: responses)
        self.storageRules = StorageRules(responses.cache ?? CacheSettings(), removesSetCookie: removesCookies)
        self.addsStatus = !(changes.remove + changes.set.map(\.name)).contains { $0.lowercased() == "cache-status" }
        self.requestRules = RequestRules(
            route.requestHeaders,
            identityHeaders: route.authentication?.identityHeaders ?? []
        )
        self.removesCertificate = route.requestHeaders.remove.contains("x-forwarded-client-cert")
        self.authenticates =
            switch route.authentication {
            case .open?, nil: false
            default: true
            }
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        context.state(CacheLookup.self).filter = self
        return .next
    }

    /// Appends the rest of a request's key after its ``RequestURL``, or throws the reason to bypass the cache.
    ///
    /// `head` is what the backend would receive.
    func appendKey(
        to key: inout [UInt8],
        head: UnsafeRawBufferPointer,
        _ request: RequestView,
        _ context: FilterContext
    ) throws(CacheDetail) -> RequestRules.Traits {
        guard context.method == .get || context.method == .head else { throw .method }
        if context.isUpgrade { throw .upgrade }
        if context.hasUnreadBody { throw .requestBody }
        if context.usesConnectionAuth { throw .connectionAuth }

        var pool: String = context.poolName ?? ""
        pool.withUTF8 { key.appendLine("pool", UnsafeRawBufferPointer($0)) }
        if context.pool?.settings.proxyProtocolVersion != nil, let address = context.proxyHeader.endpoints?.destination
        {
            key += "destination: \(address.address.text) \(address.port)\r\n".utf8
        }
        var traits: RequestRules.Traits = self.requestRules.read(head, appendingTo: &key)
        if context.hasSessionHeader(head) {
            traits.hasCredentials = true
            key.appendLine("sticky header", UnsafeRawBufferPointer("yes"))
        }
        if traits.hasOverride { throw .overrideHeader }
        for variable in self.requestRules.keyedVariables {
            TemplateVariableResolver(request: request).withValue(of: variable) { value, _ in
                // A decoded query parameter may contain line breaks.
                key += "variable: \(value.map { Base64.encodedString(of: Array($0)) } ?? "-")\r\n".utf8
            }
            if request.mapEvaluator?.budget.isRouteMatchAborted == true { throw .mapLimit }
        }
        // A trusted proxy's certificate names no visitor.
        if request.certificateIdentity?.hasCertificate == true,
            !self.removesCertificate || request.trustedProxies == nil
        {
            traits.hasCredentials = true
            key.appendLine("certificate", UnsafeRawBufferPointer("yes"))
        }
        if self.authenticates { traits.hasCredentials = true }
        if traits.hasCredentials { key.appendLine("credentials", UnsafeRawBufferPointer("yes")) }
        return traits
    }
}

extension ClientCertificateIdentity {
    fileprivate var hasCertificate: Bool {
        !self.certificate.isEmpty || self.certificateVariables[.verification] == "SUCCESS"
    }
}

import ApusConfiguration
import Backends
import Certificates
import ClientLimits
import NIOConcurrencyHelpers
import Routing

/// The limits, tables and caches that all listeners share and that outlive a reload.
final class NodeWideListenerResources: Sendable {
    /// The token buckets of all rate limits; they outlive a reload.
    let tokenBuckets = TokenBucketTable(salt: .random(in: .min ... .max))
    /// The connection count of each client, shared by all `client_limit` settings and kept across reloads.
    let clientConnectionCounts = ClientConnectionCounts()
    let bans: BanTable
    let oidcSessions: OIDCSessionRegistry
    let cache: ResponseCache
    /// Whether the configuration being compiled caches responses.
    private let hasCachedRoute: NIOLockedValueBox<Bool> = NIOLockedValueBox(false)
    /// The identity headers of each pool in the configuration being compiled.
    private let poolIdentityHeaders: NIOLockedValueBox<PoolIdentityHeaders> = NIOLockedValueBox(PoolIdentityHeaders())
    /// The addresses exempt from bans in the configuration being compiled.
    private let banExemptions = NIOLockedValueBox<[AddressRange]>([])
    /// The cache of verified passwords and tokens, kept across reloads.
    let authCache = AuthResultCache()
    /// Loads the lookup tables configured as `maps`.
    let mapLoader = VariableMapLoader()
    let flagFiles: FlagFile.Registry = FlagFile.Registry()
    /// The certificates obtained through ACME.
    let issuedCertificates = IssuedCertificates()
    /// The node's ID in the `CDN-Loop` header, which detects forwarding loops.
    ///
    /// It is random because node names may repeat across clusters.
    let cdnLoopID = "apus-\(String(UInt64.random(in: .min ... .max), radix: 36))"
    /// The node-wide limit on concurrent requests, or nil if there is none.
    let inFlightRequestSemaphore: NonBlockingSemaphore?

    init(_ node: Configuration.NodeSettings, name: String, oidcSessions: OIDCSessionRegistry) {
        (self.bans, self.oidcSessions) = (BanTable(nodeName: name), oidcSessions)
        self.cache = ResponseCache(capacity: node.cacheMemory)
        self.inFlightRequestSemaphore = node.maxRequests.map { NonBlockingSemaphore(limit: $0) }
    }

    /// Loads the maps, OIDC keys and ban exemptions that listener settings depend on.
    func loadResources(for configuration: Configuration) throws {
        try self.mapLoader.loadMaps(configuration)
        try self.oidcSessions.loadCookieEncryptionKeys(for: configuration)
        self.banExemptions.withLockedValue { $0 = configuration.banExemptions }
        let caches: Bool = configuration.listeners.contains { listener in
            listener.routes.contains { $0.isCached(under: listener.responseSettings) }
        }
        self.hasCachedRoute.withLockedValue { $0 = caches }
        let identityHeaders = PoolIdentityHeaders(configuration)
        self.poolIdentityHeaders.withLockedValue { $0 = identityHeaders }
    }

    /// Returns the node-wide limits and caches that all listeners share.
    func sharedResources(_ concurrencyLimits: ListenerConcurrencyLimits) -> ListenerSettings.SharedResources {
        ListenerSettings.SharedResources(
            concurrencyLimits: concurrencyLimits,
            nodeRequestCounter: self.inFlightRequestSemaphore,
            tokenBuckets: self.tokenBuckets,
            clientConnectionCounts: self.clientConnectionCounts,
            authCache: self.authCache,
            issuedCertificates: self.issuedCertificates,
            maps: self.mapLoader.currentMaps,
            flagFiles: self.flagFiles,
            bans: (self.bans, self.banExemptions.withLockedValue { $0 }),
            oidcSessions: self.oidcSessions,
            cache: self.cache,
            hasCachedRoute: self.hasCachedRoute.withLockedValue { $0 },
            poolIdentityHeaders: self.poolIdentityHeaders.withLockedValue { $0 }
        )
    }

}

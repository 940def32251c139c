import ApusConfiguration
import Backends
import Certificates
import ClientLimits
import EventLoops
import HTTPWire
import Multiplexing
import Routing

/// A listener's configuration, compiled once for the event loops.
struct ListenerSettings: Sendable {
    let name: String
    let routes: ListenerRoutes
    /// The router compiled from ``routes``.
    ///
    /// It is mutable because subrequests use a copy of these settings with another router and other filters.
    var router: Router
    var filterChains: ListenerFilterChains
    /// The identity headers that are stripped from every request, or nil if no route uses identity headers.
    var strippedIdentityHeaders: HeaderNameSet?
    /// The identity headers that routes strip because of other routes to their pools, or nil if there are none.
    var poolIdentityHeaders: PoolIdentityHeaders.ByRoute?
    let servers: ServerIndex
    /// The headers of `trusted_headers` that have no built-in meaning, which no trailer may imitate.
    let otherTrustedHeaders: HeaderNameSet
    /// The router of a TCP listener; nil for other protocols.
    let tcpRouter: TCPRouter?
    /// Whether the listener uses systemd's sockets, which the host's instances share.
    let isSocketShared: Bool
    var peerPolicy: PeerPolicy
    let limitsAndTimeouts: ListenerLimits
    let hostForRequestsWithoutHost: [UInt8]
    /// The prefix of the `CDN-Loop` header entry, which names this node and listener in order to detect forwarding loops.
    var cdnLoopToken: StableStringBuffer
    /// The `Via` header added to requests, if any.
    let viaHeader: ViaHeader?
    /// The protocols that clients may upgrade to.
    let allowedUpgrades: AllowedUpgradeProtocols
    /// The TLS settings for new connections; nil without TLS.
    let tls: ListenerTLS?
    let isHTTP2Enabled: Bool
    let http2: HTTP2Configuration
    /// The HTTP/3 settings, or nil if HTTP/3 is disabled.
    let http3: HTTP3Configuration?
    /// The maximum number of concurrent TLS handshakes, split equally between event loops, and the handshake timeout in
    /// nanoseconds.
    let tlsHandshakeLimits: (limit: Int, timeout: UInt64)
    let requestsClientCertificates: Bool
    /// The value of `Strict-Transport-Security`; nil for none.
    let hstsValue: [UInt8]?
    /// The listener's limits on concurrent connections and requests.
    let concurrencyLimits: ListenerConcurrencyLimits
    /// The bans and blocklists that apply to the listener's clients, or nil for subrequests and listeners built without
    /// a node's ban table.
    var banEnforcer: ListenerBanEnforcer?
    /// The per-client limits of a TCP or UDP listener, or nil if it has none.
    let l4ClientLimits: L4ClientLimits?
    /// The default response rules, which routes may override.
    var responsePolicy: CompiledResponseSettings?
    /// The UDP session settings, or nil for other protocols.
    let udpSessionSettings: UDPSessionSettings?
    /// The tracing settings, or nil if tracing is disabled.
    let traceSettings: TraceSettings?
    /// The compiled `maps` lookup tables, or nil if none are configured.
    let variableMaps: CompiledVariableMaps?

    /// The `Via` value for each HTTP version (RFC 9110 section 7.6.3).
    struct ViaHeader: Sendable {
        private let valuesByHTTPVersion: [StableStringBuffer]

        init(_ name: String) {
            self.valuesByHTTPVersion = ["1.0", "1.1", "2.0", "3.0"].map { StableStringBuffer("\($0) \(name)") }
        }

        subscript(version: HTTPVersion) -> StableStringBuffer { self.valuesByHTTPVersion[version.rawValue] }
    }

    /// The limit counters, tables and caches that a listener shares across event loops and reloads.
    struct SharedResources {
        /// The listener's limits on concurrent connections and requests.
        var concurrencyLimits: ListenerConcurrencyLimits
        /// The node-wide limit on concurrent requests, or nil if there is none.
        var nodeRequestCounter: NonBlockingSemaphore?
        /// The node's token buckets for rate limits.
        var tokenBuckets: TokenBucketTable
        /// The number of open connections per client, used by `client_limit`.
        var clientConnectionCounts = ClientConnectionCounts()
        /// The cache of checked passwords and tokens.
        var authCache = AuthResultCache()
        /// The node's ACME certificates, if any.
        var issuedCertificates: IssuedCertificates?
        /// The compiled `maps` lookup tables, or nil if none are configured.
        var maps: CompiledVariableMaps?
        var flagFiles: FlagFile.Registry = FlagFile.Registry()
        /// The node's ban table and the exempt address ranges.
        var bans: (banTable: BanTable, excepted: [AddressRange])?
        var oidcSessions: OIDCSessionRegistry?
        var cache: ResponseCache?
        /// Whether a route in the configuration file caches, possibly on a listener that is compiled later.
        var hasCachedRoute: Bool = false
        var poolIdentityHeaders: PoolIdentityHeaders = PoolIdentityHeaders()
    }

    /// Compiles a listener's settings, and throws if a route is invalid.
    ///
    /// `hostForRequestsWithoutHost` is used for requests without a host. If `limits` is nil, the listener gets its own counters and
    /// caches. `loopIdentity` names the node in the `CDN-Loop` header. Unchanged compiled routes are reused from
    /// `previous`.
    init(
        _ listener: Listener,
        fallbackHost: String,
        tls: ListenerTLS?,
        limits: SharedResources? = nil,
        loopIdentity: String = "apus",
        previous: ListenerRoutes? = nil
    ) throws {
        self.name = listener.name
        self.cdnLoopToken = StableStringBuffer(
            CDNLoopToken.makeNodeAndListenerPrefix(node: loopIdentity, listener: listener.name)
        )
        self.viaHeader = listener.viaPseudonym.map { ViaHeader($0) }
        let limits =
            limits
            ?? SharedResources(
                concurrencyLimits: ListenerConcurrencyLimits(listener),
                tokenBuckets: TokenBucketTable(setCount: 1)
            )
        self.concurrencyLimits = limits.concurrencyLimits
        let factory = limits.limiterFactory(for: listener)
        self.banEnforcer = factory.banEnforcer
        self.l4ClientLimits = L4ClientLimits(listener, factory: factory)
        let filterOrder = FilterChainBuilder(listener: listener, limiterFactory: factory, resources: limits)
        let routes = try ListenerRoutes(listener, filters: filterOrder, previous: previous)
        (self.routes, self.router) = (routes, routes.router)
        let requirements = routes.settingsDerivedFromRoutes
        self.traceSettings = TraceSettings(listener)
        self.variableMaps = limits.maps
        self.responsePolicy = CompiledResponseSettings(listener.responseSettings, pageCache: routes.errorPages)
        self.filterChains = filterOrder.chains(for: routes, responsePolicy: self.responsePolicy)
        let usesIdentity = !requirements.strippedIdentityHeaders.isEmpty || !requirements.identityHeaders.isEmpty
        self.strippedIdentityHeaders = usesIdentity ? HeaderNameSet(requirements.strippedIdentityHeaders) : nil
        self.poolIdentityHeaders = limits.poolIdentityHeaders.byRoute(of: routes)
        self.servers = limits.poolIdentityHeaders.servers
        self.otherTrustedHeaders = HeaderNameSet(listener.otherTrustedHeaders)
        self.tcpRouter = listener.tcpRoutes.map { TCPRouter($0) }
        self.isSocketShared = listener.systemdSocketName != nil
        self.peerPolicy = PeerPolicy(listener)
        self.limitsAndTimeouts = ListenerLimits(listener)
        self.hostForRequestsWithoutHost = Array(fallbackHost.utf8)
        self.allowedUpgrades = AllowedUpgradeProtocols(listener.allowedUpgradeProtocols)
        self.tls = tls
        self.isHTTP2Enabled = listener.isHTTP2Enabled
        self.http2 = HTTP2Configuration(
            requestLimits: self.limitsAndTimeouts.headLimits,
            maxConcurrentStreams: listener.limits.maxConcurrentStreams,
            supportsExtendedConnect: requirements.allowsUpgrades
        )
        let handshakes = listener.tls?.handshakeLimits ?? .defaults
        self.http3 = HTTP3Configuration(listener, limits: self.limitsAndTimeouts.headLimits)
        self.tlsHandshakeLimits = (handshakes.maxConcurrent, handshakes.timeout.nanoseconds)
        self.requestsClientCertificates = listener.tls?.clientCertificates != nil
        self.hstsValue = listener.tls?.hsts.map { Array($0.headerValue.utf8) }
        self.udpSessionSettings = UDPSessionSettings(listener)
    }
}

extension ListenerSettings.SharedResources {
    fileprivate func limiterFactory(for listener: Listener) -> LimiterFactory {
        let bans = self.bans.map {
            ListenerBanEnforcer(
                listener,
                excepted: $0.excepted,
                banTable: $0.banTable,
                rateLimitBuckets: self.tokenBuckets
            )
        }
        return LimiterFactory(
            listenerName: listener.name,
            tokenBuckets: self.tokenBuckets,
            connectionCounts: self.clientConnectionCounts,
            bans: bans
        )
    }
}

extension HTTP3Configuration {
    /// Creates a listener's HTTP/3 configuration, or returns nil if it does not enable HTTP/3.
    fileprivate init?(_ listener: Listener, limits: HeadLimits) {
        guard listener.isHTTP3Enabled, let tls = listener.tls else { return nil }
        // Let Apus close an idle connection gracefully before QUIC's idle timeout drops it silently.
        let idle = max(listener.timeouts.idle, listener.timeouts.requestHead) + .seconds(5)
        self.init(
            requestLimits: limits,
            maxConcurrentStreams: listener.limits.maxConcurrentStreams,
            timeouts: (tls.handshakeLimits.timeout.nanoseconds, idle.nanoseconds),
            requestsClientCertificate: tls.clientCertificates != nil
        )
    }
}

extension Listener.HSTS {
    /// The `Strict-Transport-Security` value (RFC 6797 section 6.1).
    fileprivate var headerValue: String {
        "max-age=\(self.maxAge.components.seconds)" + (self.includesSubdomains ? "; includeSubDomains" : "")
            + (self.sendsPreloadDirective ? "; preload" : "")
    }
}

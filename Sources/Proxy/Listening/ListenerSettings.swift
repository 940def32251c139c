import Access
import ApusConfiguration
import Backends
import Certificates
import EventLoops
import HTTPWire
import Multiplexing
import Routing

/// A listener's configuration, compiled once for the event loops.
struct ListenerSettings: Sendable {
    let name: String
    let routes: ListenerRoutes
    /// Derived from ``routes``, like the next two properties.
    ///
    /// A copy for subrequests replaces all three.
    var router: Router
    var access: [[RouteAccessPolicy?]]
    /// Nil where no listener of the node has `openid`.
    var signIns: OIDCAuthenticatorSet?
    /// The CORS rules for requests without a route, if any.
    var origins: ListenerCORS?
    /// The identity headers that routes send to backends, if any.
    var identity: IdentityNames?
    /// The router of a TCP listener; nil for other protocols.
    let streamRouter: TCPRouter?
    let headLimits: HeadLimits
    let bodySizeMax: UInt64
    let headTimeout: UInt64
    let bodyTimeout: UInt64
    let idleTimeout: UInt64
    /// The minimum client transfer rate in bytes per second, or 0 for none.
    let minRate: UInt64
    let fallbackHost: [UInt8]
    /// The listener's part of the loop detection token; see ``LoopMark``.
    let loopMark: PinnedString
    /// The `Via` header added to requests, if any.
    let via: ViaHeader?
    /// The protocols that clients may upgrade to.
    let upgrades: UpgradeProtocols
    /// The only peers that may connect; empty for all.
    let acceptFrom: AddressSet
    /// Load balancers in front of this node whose connections begin with a PROXY header.
    let acceptProxy: AddressSet
    /// The proxies whose forwarding headers are trusted.
    let trustedProxies: AddressSet
    let fieldTrust: TrustedForwardingHeaders
    /// Whether `accept_proxy` or trusted proxies are configured.
    let looksAtPeers: Bool
    /// The TLS settings for new connections; nil without TLS.
    let tls: ListenerTLS?
    let speaksHTTP2: Bool
    let http2: HTTP2Configuration
    /// Nil if HTTP/3 is disabled.
    let http3: HTTP3Configuration?
    /// The limit on concurrent handshakes, split equally between event loops, and their timeout in nanoseconds.
    let handshakes: (limit: Int, timeout: UInt64)
    let asksForCertificates: Bool
    /// The value of `Strict-Transport-Security`; nil for none.
    let strictTransport: [UInt8]?
    /// The query parameters that carry tokens on any route, which are removed from logs.
    let tokenParameters: Set<[UInt8]>?
    /// The limits on connections and requests.
    let slots: ListenerConcurrencyLimits
    /// Responds to ACME HTTP-01 challenges before routing, if any are expected.
    let challenges: HTTPChallengeResponder?
    /// The limits that all requests have to pass; nil for none.
    var gate: ListenerRequestLimits?
    /// Nil for subrequests and standalone listeners.
    var bans: ListenerBans?
    /// The limits on each client of a tcp or udp listener; nil for none.
    let arrivalLimits: L4ClientLimits?
    /// The default response rules, which routes may override.
    var answers: ResponsePolicy?
    /// Set only for UDP listeners.
    let sessions: UDPSessionSettings?
    /// Nil if tracing is disabled.
    let traces: TraceSettings?
    /// The configuration's maps; nil without any.
    let maps: CompiledMaps?

    /// The names of identity headers.
    struct IdentityNames: Sendable {
        /// The headers stripped from client requests on every route.
        let hidden: HeaderNameSet
        /// All headers that authentication may set.
        let proven: HeaderNameSet

        init?(_ needs: ListenerRoutes.Requirements) {
            (self.hidden, self.proven) = (HeaderNameSet(needs.hiddenHeaders), HeaderNameSet(needs.identityHeaders))
            if self.hidden.isEmpty && self.proven.isEmpty { return nil }
        }
    }

    /// The listener-level CORS rules.
    struct ListenerCORS: Sendable {
        let rules: CORSRules
        /// Whether no route overrides the rules, so a preflight without a route can be allowed.
        let holdForAll: Bool

        init?(_ listener: Listener, _ needs: ListenerRoutes.Requirements) {
            guard let cors = listener.crossOrigin else { return nil }
            self.rules = CORSRules(cors)
            self.holdForAll = !needs.hasOwnOrigins
        }
    }

    /// The `Via` value for each HTTP version (RFC 9110 section 7.6.3).
    struct ViaHeader: Sendable {
        private let values: [PinnedString]

        init(_ name: String) { self.values = ["1.0", "1.1", "2.0", "3.0"].map { PinnedString("\($0) \(name)") } }

        subscript(version: HTTPVersion) -> PinnedString { self.values[version.rawValue] }
    }

    /// The counters and caches that a listener works with.
    struct SharedResources {
        /// The listener's own limits.
        var slots: ListenerConcurrencyLimits
        /// The limit on all requests of the node; nil for none.
        var requests: SlotCounter?
        /// The node's token buckets for rate limits.
        var buckets: TokenBucketTable
        /// How many connections each client has, for limits on that.
        var clients = ClientConnectionCounts()
        /// The cache of checked passwords and tokens.
        var findings = AuthResultCache()
        /// The node's ACME certificates, if any.
        var issued: IssuedCertificates?
        /// The configuration's maps; nil without any.
        var maps: CompiledMaps?
        /// The node's ban table and the exempt address ranges.
        var bans: (book: BanTable, excepted: [AddressRange])?
        var signIns: OIDCSessionRegistry?
    }

    /// Compiles a listener's settings, and throws if a route is invalid.
    ///
    /// `fallbackHost` is used for requests without a host. `limits` is nil for a standalone listener. `loopIdentity`
    /// names the node in ``LoopMark``. See ``ListenerRoutes`` for the reuse of previous routes.
    init(
        _ listener: Listener,
        fallbackHost: String,
        tls: ListenerTLS?,
        limits: SharedResources? = nil,
        loopIdentity: String = "apus",
        former: ListenerRoutes? = nil
    ) throws {
        self.name = listener.name
        self.loopMark = PinnedString(CDNLoopToken.place(node: loopIdentity, listener: listener.name))
        self.via = listener.via.map { ViaHeader($0) }
        let limits = limits ?? SharedResources(slots: ListenerConcurrencyLimits(listener), buckets: TokenBucketTable(sets: 1))
        self.slots = limits.slots
        let maker = limits.maker(for: listener)
        self.bans = maker.bans
        self.arrivalLimits = L4ClientLimits(listener, maker: maker)
        let routes = try ListenerRoutes(listener, limiters: maker, limits: limits, former: former)
        (self.routes, self.router, self.access, self.signIns) = (routes, routes.router, routes.access, routes.signIns)
        let needs = routes.needs
        self.challenges = HTTPChallengeResponder(limits.issued, listener: listener, isRouted: needs.namesChallenges)
        self.gate = ListenerRequestLimits(listener, maker: maker, limits: limits)
        self.traces = TraceSettings(listener)
        self.maps = limits.maps
        self.answers = try ResponsePolicy(listener.answers, shelf: routes.shelf)
        self.origins = ListenerCORS(listener, needs)
        self.identity = IdentityNames(needs)
        self.streamRouter = listener.streams.map { TCPRouter($0) }
        let head = listener.limits
        self.headLimits = HeadLimits(headerSize: head.headerSize, headerFields: head.headerFields)
        self.bodySizeMax = listener.limits.bodySize.map { UInt64($0) } ?? .max
        self.headTimeout = listener.timeouts.head.nanoseconds
        self.bodyTimeout = listener.timeouts.body.nanoseconds
        self.idleTimeout = listener.timeouts.idle.nanoseconds
        self.minRate = UInt64(listener.limits.minRate)
        self.acceptFrom = AddressSet(listener.acceptFrom)
        self.acceptProxy = AddressSet(listener.acceptProxy)
        self.trustedProxies = AddressSet(listener.trustedProxies)
        self.fieldTrust = TrustedForwardingHeaders(listener)
        self.looksAtPeers = !self.acceptProxy.isEmpty || !self.trustedProxies.isEmpty
        self.fallbackHost = Array(fallbackHost.utf8)
        self.upgrades = UpgradeProtocols(listener.upgrades)
        self.tls = tls
        self.speaksHTTP2 = listener.http2
        self.http2 = HTTP2Configuration(
            serving: self.headLimits,
            streams: head.concurrentStreams,
            takesTunnels: needs.takesTunnels
        )
        let handshakes = listener.tls?.handshakes ?? .defaults
        self.http3 = HTTP3Configuration(listener, limits: self.headLimits)
        self.handshakes = (handshakes.limit, handshakes.timeout.nanoseconds)
        self.asksForCertificates = listener.tls?.clientCertificates != nil
        self.strictTransport = listener.tls?.hsts.map { Array($0.fieldValue.utf8) }
        self.sessions = UDPSessionSettings(listener)
        self.tokenParameters = needs.tokenParameters.isEmpty ? nil : Set(needs.tokenParameters.map { Array($0.utf8) })
    }
}

extension ListenerSettings.SharedResources {
    fileprivate func maker(for listener: Listener) -> LimiterFactory {
        let bans = self.bans.map { ListenerBans(listener, excepted: $0.excepted, book: $0.book, buckets: self.buckets) }
        return LimiterFactory(listener: listener.name, table: self.buckets, clients: self.clients, bans: bans)
    }
}

extension ListenerRequestLimits {
    fileprivate convenience init?(_ listener: Listener, maker: LimiterFactory, limits: ListenerSettings.SharedResources) {
        self.init(
            limits: maker.limits(listener.rateLimit, listener.clientLimit, bans: listener.bans),
            slots: [listener.maxRequests.map { _ in limits.slots.requests }, limits.requests].compactMap(\.self)
        )
    }
}

extension HTTP3Configuration {
    /// Nil for a listener without HTTP/3.
    fileprivate init?(_ listener: Listener, limits: HeadLimits) {
        guard listener.http3, let tls = listener.tls else { return nil }
        // Let Apus close an idle connection gracefully before QUIC's idle timeout drops it silently.
        let idle = max(listener.timeouts.idle, listener.timeouts.head) + .seconds(5)
        self.init(
            serving: limits,
            streams: listener.limits.concurrentStreams,
            timeouts: (tls.handshakes.timeout.nanoseconds, idle.nanoseconds),
            asksForCertificate: tls.clientCertificates != nil
        )
    }
}

extension TrustedForwardingHeaders {
    /// The headers that a listener accepts from its trusted proxies.
    init(_ listener: Listener) {
        self = .forwarded
        // If Apus requests client certificates itself, only it sets the header, even when the client sent none.
        if listener.tls?.clientCertificates == nil { self.insert(.certificate) }
        for field in listener.trustedFields {
            switch field {
            case .port: self.insert(.port)
            case .prefix: self.insert(.prefix)
            case .realIP: self.insert(.realIP)
            }
        }
    }
}

extension Listener.HSTS {
    /// The `Strict-Transport-Security` value (RFC 6797 section 6.1).
    fileprivate var fieldValue: String {
        "max-age=\(self.maxAge.components.seconds)" + (self.includesSubdomains ? "; includeSubDomains" : "")
            + (self.isPreloaded ? "; preload" : "")
    }
}

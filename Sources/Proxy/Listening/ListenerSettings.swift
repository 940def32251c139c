import Access
import ApusConfiguration
import Backends
import Certificates
import EventLoops
import HTTPWire
import Multiplexing
import Routing

/// A listener's configuration in the form the event loops read, built once.
struct ListenerSettings: Sendable {
    let name: String
    let routes: ListenerRoutes
    /// Taken from ``routes``, like ``access`` and ``signIns``; a copy for the node's own requests replaces all three.
    var router: Router
    var access: [[RouteAccess?]]
    /// Nil where no listener of the node has `openid`.
    var signIns: SignInGates?
    /// What pages of other origins may do where there is no route; nil where nothing says it.
    var origins: OpenOrigins?
    /// Fields by which routes tell backends who the client is; nil where none does.
    var identity: IdentityNames?
    /// Where the streams of a tcp listener go; nil on all others.
    let streamRouter: StreamRouter?
    let headLimits: HeadLimits
    let bodySizeMax: UInt64
    let headTimeout: UInt64
    let bodyTimeout: UInt64
    let idleTimeout: UInt64
    /// Bytes a second that clients send and read at least; 0 for any rate.
    let minRate: UInt64
    let fallbackHost: [UInt8]
    /// What requests are marked with before the name of their pool; see ``LoopMark``.
    let loopMark: FixedText
    /// What requests get as Via; nil for nothing.
    let via: ViaField?
    /// Protocols that clients may change to.
    let upgrades: UpgradeProtocols
    /// The only peers that may connect; empty for all.
    let acceptFrom: AddressSet
    /// Load balancers in front of this node whose connections begin with a PROXY header.
    let acceptProxy: AddressSet
    /// Proxies that are believed about clients, and by which fields.
    let trustedProxies: AddressSet
    let fieldTrust: FieldTrust
    /// Whether anything depends on who connects.
    let looksAtPeers: Bool
    /// The TLS settings for new connections; nil without TLS.
    let tls: ListenerTLS?
    /// Whether clients may speak HTTP/2, and what they may do then.
    let speaksHTTP2: Bool
    let http2: HTTP2Configuration
    /// Nil where clients may not speak HTTP/3.
    let http3: HTTP3Configuration?
    /// Bounds on handshakes: how many of this listener's at a time, of which each event loop has an equal share, and
    /// nanoseconds for one.
    let handshakes: (limit: Int, timeout: UInt64)
    let asksForCertificates: Bool
    /// The value of `Strict-Transport-Security`; nil for none.
    let strictTransport: [UInt8]?
    /// Parameters of queries that have tokens on some route, which logs do not get; nil for none.
    let tokenParameters: Set<[UInt8]>?
    /// The limits on connections and requests.
    let slots: ListenerSlots
    /// Answers the challenges of certificate authorities before any route does; nil where none come.
    let challenges: ChallengeResponder?
    /// The limits that all requests have to pass; nil for none.
    var gate: RequestGate?
    /// Nil for the node's own requests, and for a listener that shares nothing with others.
    var bans: ListenerBans?
    /// The limits on each client of a tcp or udp listener; nil for none.
    let arrivalLimits: ArrivalLimits?
    /// The answer rules where no route has its own; nil for none.
    var answers: AnswerRules?
    /// Set exactly for a listener of protocol udp.
    let sessions: SessionSettings?
    /// How requests are traced; nil for not at all.
    let traces: TraceSettings?
    /// The configuration's maps; nil without any.
    let maps: ValueMaps?

    /// Names of fields that say who a client is.
    struct IdentityNames: Sendable {
        /// Those that clients cannot send on any route.
        let hidden: FieldNames
        /// All that a proof may bring.
        let proven: FieldNames

        /// Nil where there are none.
        init?(_ needs: ListenerRoutes.Needs) {
            (self.hidden, self.proven) = (FieldNames(needs.hiddenHeaders), FieldNames(needs.identityHeaders))
            if self.hidden.isEmpty && self.proven.isEmpty { return nil }
        }
    }

    /// The listener's rules for pages of other origins.
    struct OpenOrigins: Sendable {
        let rules: CrossOriginRules
        /// Whether they hold for all routes: then a browser may send what no route is for, since no route can forbid it.
        let holdForAll: Bool

        /// Nil where there are none.
        init?(_ listener: Listener, _ needs: ListenerRoutes.Needs) {
            guard let cors = listener.crossOrigin else { return nil }
            self.rules = CrossOriginRules(cors)
            self.holdForAll = !needs.hasOwnOrigins
        }
    }

    /// The value of Via by the version that a request came in (RFC 9110 section 7.6.3).
    struct ViaField: Sendable {
        private let values: [FixedText]

        init(_ name: String) { self.values = ["1.0", "1.1", "2.0", "3.0"].map { FixedText("\($0) \(name)") } }

        subscript(version: HTTPVersion) -> FixedText { self.values[version.rawValue] }
    }

    /// The counters and caches that a listener works with.
    struct Limits {
        /// The listener's own limits.
        var slots: ListenerSlots
        /// The limit on all requests of the node; nil for none.
        var requests: Slots?
        /// The node's token buckets for rate limits.
        var buckets: BucketTable
        /// How many connections each client has, for limits on that.
        var clients = ClientCounts()
        /// The cache of checked passwords and tokens.
        var findings = ProofCache()
        /// The node's ordered certificates; nil for none.
        var issued: IssuedCertificates?
        /// The configuration's maps; nil without any.
        var maps: ValueMaps?
        /// The node's bans, and the clients that they do not hold for.
        var bans: (book: BanBook, excepted: [AddressRange])?
        var signIns: SignIns?
    }

    /// The settings of a listener.
    ///
    /// - Parameters:
    ///   - listener: The listener as configured.
    ///   - fallbackHost: The host of requests that name none.
    ///   - tls: The TLS settings of its connections.
    ///   - limits: Nil for a listener that shares nothing with others.
    ///   - loopIdentity: What stands for the node in ``LoopMark``.
    ///   - former: See ``ListenerRoutes``.
    /// - Throws: What is wrong with a route.
    init(
        _ listener: Listener,
        fallbackHost: String,
        tls: ListenerTLS?,
        limits: Limits? = nil,
        loopIdentity: String = "apus",
        former: ListenerRoutes? = nil
    ) throws {
        self.name = listener.name
        self.loopMark = FixedText(LoopMark.place(node: loopIdentity, listener: listener.name))
        self.via = listener.via.map { ViaField($0) }
        let limits = limits ?? Limits(slots: ListenerSlots(listener), buckets: BucketTable(sets: 1))
        self.slots = limits.slots
        let maker = limits.maker(for: listener)
        self.bans = maker.bans
        self.arrivalLimits = ArrivalLimits(listener, maker: maker)
        let routes = try ListenerRoutes(listener, limiters: maker, limits: limits, former: former)
        (self.routes, self.router, self.access, self.signIns) = (routes, routes.router, routes.access, routes.signIns)
        let needs = routes.needs
        self.challenges = ChallengeResponder(limits.issued, listener: listener, isRouted: needs.namesChallenges)
        self.gate = RequestGate(listener, maker: maker, limits: limits)
        self.traces = TraceSettings(listener)
        self.maps = limits.maps
        self.answers = try AnswerRules(listener.answers, shelf: routes.shelf)
        self.origins = OpenOrigins(listener, needs)
        self.identity = IdentityNames(needs)
        self.streamRouter = listener.streams.map { StreamRouter($0) }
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
        self.fieldTrust = FieldTrust(listener)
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
        self.sessions = SessionSettings(listener)
        self.tokenParameters = needs.tokenParameters.isEmpty ? nil : Set(needs.tokenParameters.map { Array($0.utf8) })
    }
}

extension ListenerSettings.Limits {
    fileprivate func maker(for listener: Listener) -> RateLimiterMaker {
        let bans = self.bans.map { ListenerBans(listener, excepted: $0.excepted, book: $0.book, buckets: self.buckets) }
        return RateLimiterMaker(listener: listener.name, table: self.buckets, clients: self.clients, bans: bans)
    }
}

extension RequestGate {
    fileprivate convenience init?(_ listener: Listener, maker: RateLimiterMaker, limits: ListenerSettings.Limits) {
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
        // The node ends an idle connection in order, before QUIC would forget it without a word.
        let idle = max(listener.timeouts.idle, listener.timeouts.head) + .seconds(5)
        self.init(
            serving: limits,
            streams: listener.limits.concurrentStreams,
            timeouts: (tls.handshakes.timeout.nanoseconds, idle.nanoseconds),
            asksForCertificate: tls.clientCertificates != nil
        )
    }
}

extension FieldTrust {
    /// The fields about clients that are believed when a listener's trusted proxies send them.
    init(_ listener: Listener) {
        self = .forwarded
        // Where this node asks clients for certificates itself, only the node writes the field, even for a client that has shown
        // none.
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
    /// RFC 6797 section 6.1.
    fileprivate var fieldValue: String {
        "max-age=\(self.maxAge.components.seconds)" + (self.includesSubdomains ? "; includeSubDomains" : "")
            + (self.isPreloaded ? "; preload" : "")
    }
}

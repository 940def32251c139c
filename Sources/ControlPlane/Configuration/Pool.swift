package import Base
package import FastCGI

/// An entry of `pools`: a named set of backends with one algorithm, one health check, one set of limits.
@dynamicMemberLookup
@usableFromInline
package struct Pool: Sendable, Equatable {
    /// The pool's key in `pools`.
    package var name: String
    /// The uniquely named backends in file order; empty only if all come from ``backendSources``.
    ///
    /// After parsing, a host name entry stands for all its addresses; the data plane gets one backend per address.
    package var backends: [Backend]
    /// The container or Kubernetes object that defines the pool, such as `container shop-web-1`; nil for a static pool.
    package var origin: String?
    /// The namespace of the Kubernetes object that defines the pool, if any.
    package var namespace: Substring? {
        guard let origin, let slash = origin.firstIndex(of: "/") else { return nil }
        return origin[..<slash].split(separator: " ").last
    }
    /// Whether the pool comes from a cluster-wide configuration rollout rather than the node's own file.
    package var isFromRollout = false
    /// External backend lists that change at run time.
    package var backendSources: [BackendSource] = []
    /// Whether discovery has yet to load a list of this pool; tracked only with a health check, for `pools_down`.
    package var awaitsBackendList: Bool = false
    /// The pool's load balancing, health check and connection settings, also accessible as dynamic members.
    @usableFromInline
    package var options: CopyOnWrite<Options>

    package init(name: String, backends: [Backend] = [], options: CopyOnWrite<Options> = Options.defaults) {
        self.name = name
        self.backends = backends
        self.options = options
    }

    @inlinable
    @inline(__always)
    package subscript<Value>(dynamicMember path: WritableKeyPath<Options, Value>) -> Value {
        // Read the copy-on-write storage directly, since going through `options.value` would copy all options.
        get { options.box.value[keyPath: path] }
        _modify { yield &options.value[keyPath: path] }
    }

    /// A pool's load balancing, health check and connection settings.
    @usableFromInline
    package struct Options: Sendable, Equatable {
        package static let defaults = CopyOnWrite(Self())

        /// The load balancing algorithm.
        ///
        /// Default `round_robin`, as in nginx, HAProxy and Envoy.
        package var algorithm: Algorithm
        /// The request attribute that `consistent_hash` and `maglev` hash; default `client_ip`, which every request
        /// has.
        package var hashKey: HashKey
        /// The request attributes to hash, in order of preference; used instead of ``hashKey`` if `hash_key` is a list or a body field.
        ///
        /// A request that has none of them goes to the least loaded backend.
        package var hashKeyCandidates: [HashKeyCandidate] = []
        /// The load, in percent of a backend's fair share, above which its hash keys overflow to other backends;
        /// unbounded by default.
        package var hashBalanceFactor: Int?
        /// Active health check; nil when none is configured.
        @Boxed package var healthCheck: HealthCheck?
        /// Settings for ejecting backends that fail live requests; nil with `passive_health: off`.
        ///
        /// On by default, since active health checks detect failures later or may not be configured.
        @Boxed package var passiveHealth: PassiveHealth? = .defaults
        /// The number of idle connections pooled per event loop and backend; 0 disables keep-alive.
        ///
        /// Default 32, as nginx's documentation suggests; enough for a few thousand requests per second at 10 ms each.
        package var maxIdleConnections: Int
        /// Whether `keepalive` is set, and so applies even to a backend that takes one connection at a time.
        package var hasExplicitKeepalive: Bool
        package var timeouts: Timeouts
        /// Limits for the queue in which requests wait while every usable backend is at `max_connections`.
        package var queue: Queue
        /// Whether the node is ready only while this pool has a usable backend.
        ///
        /// Default false, so that one failed pool does not take the node out of service for all other pools.
        package var isRequiredForReadiness: Bool
        /// The ramp-up for a backend that comes up; nil, the default, gives it its full share at once.
        ///
        /// Most backends are warm once healthy, and a ramp shifts load to the others.
        package var slowStart: SlowStart?
        /// The percentage of unhealthy backends, 0 to 100, above which traffic goes to all backends regardless of
        /// health.
        ///
        /// Nil (`off`) by default: if every backend is unhealthy, a 503 serves the client better.
        package var panicThresholdPercent: Int?
        package var zoneRouting: ZoneRouting = .nearest
        /// The local IP addresses that backend connections use in turn; by default the kernel chooses.
        package var sourceAddresses: [String] = []
        /// Sticky session settings; off by default.
        @Boxed package var stickySessions: StickySettings?
        /// The PROXY protocol version sent to backends; none by default.
        package var proxyProtocolVersion: SendProxy?
        /// Backend TLS settings; nil, the default, for plaintext.
        @Boxed package var tls: TLS?
        /// Whether backends use HTTP/2 (`protocol: h2`), by ALPN with TLS and by prior knowledge without.
        ///
        /// Default false.
        package var isHTTP2 = false
        /// The application that the backends run if they speak FastCGI; nil, the default, for HTTP.
        package var fastCGI: FastCGIApplication?
        /// The maximum number of streams per HTTP/2 connection, 1 to 10,000; backends may set a lower limit.
        ///
        /// Default 100, the minimum recommended by RFC 9113 section 6.5.2.
        package var maxConcurrentStreams = 100
        /// The retry policy; nil, the default, uses ``RetrySettings/defaults`` with no cap on the percentage of retried requests.
        @Boxed package var retries: RetrySettings?
        /// The maximum number of in-flight requests across all of the pool's backends, 1 to 1,000,000; unlimited by
        /// default.
        package var maxConnections: Int?
        /// Whether the backend request is aborted when the client half-closes.
        ///
        /// Default false, since the client may still be waiting for the response.
        package var abortsOnClientHalfClose = false
        /// Whether a request body is buffered whole before it is forwarded.
        ///
        /// Default false: bodies are streamed.
        package var buffersRequests = false
        /// Whether a response is read ahead of a slow client, as far as space allows, to free its backend.
        ///
        /// Default false: the backend sends at the client's pace.
        package var buffersResponses: Bool = false
        /// What happens to proxied TCP connections when their backend fails its health checks.
        ///
        /// Default `keep`, as in HAProxy and Envoy: the connection may still work, and closing it loses its state.
        package var onBackendDown = OnDown.keep
        /// How long TCP connections may stay open after an operator drains their backend.
        ///
        /// Nil, the default, waits indefinitely for them to close.
        package var drainDeadline: Duration?
        /// Whether ``drainDeadline`` also ends WebSockets and other tunnels.
        package var drainsTunnels: Bool = false
        /// Whether only health checks decide which backends get traffic; ``singleActive`` implies it.
        package var isStrict: Bool = false
        /// The settings for using one backend on all nodes; nil, the default, balances over the backends.
        package var singleActive: SingleActive?

        package init(
            algorithm: Algorithm = .roundRobin,
            hashKey: HashKey = .clientIP,
            healthCheck: HealthCheck? = nil,
            passiveHealth: PassiveHealth? = .defaults,
            maxIdleConnections: Int? = nil,
            timeouts: Timeouts = .defaults,
            queue: Queue = .defaults,
            isRequiredForReadiness: Bool = false,
            slowStart: SlowStart? = nil,
            panicThresholdPercent: Int? = nil
        ) {
            self.algorithm = algorithm
            self.hashKey = hashKey
            self.healthCheck = healthCheck
            self.passiveHealth = passiveHealth
            self.maxIdleConnections = maxIdleConnections ?? 32
            self.hasExplicitKeepalive = maxIdleConnections != nil
            self.timeouts = timeouts
            self.queue = queue
            self.isRequiredForReadiness = isRequiredForReadiness
            self.slowStart = slowStart
            self.panicThresholdPercent = panicThresholdPercent
        }
    }

    /// The `single_active` of a pool.
    package struct SingleActive: Sendable, Equatable {
        /// Whether traffic returns to a preferred backend when it recovers.
        package var failsBack: Bool
        /// The number of hosts that must confirm the choice before a node forwards; nil by default and for `off`.
        package var quorum: Int?
        var isQuorumOff: Bool
        package var isUsedByTCPListener: Bool = false

        package init(failsBack: Bool, quorum: Int? = nil, isQuorumOff: Bool = false) {
            self.failsBack = failsBack
            self.quorum = quorum
            self.isQuorumOff = isQuorumOff
        }

        /// Whether a node forwards only while enough hosts or servers respond to it.
        package var usesWitnesses: Bool { quorum == nil && !isQuorumOff && isUsedByTCPListener }
    }

    /// How a node with a zone uses the backends of other zones.
    package enum ZoneRouting: String, Sendable, CaseIterable {
        /// In order of distance, when nearer zones are unavailable or overloaded.
        case nearest
        /// All alike, when the node's own zone is unavailable.
        case local
    }

    /// A version of the PROXY protocol.
    package enum SendProxy: String, Sendable, CaseIterable {
        case v1, v2
    }

    /// The action for open connections when their backend goes down.
    package enum OnDown: String, Sendable, CaseIterable {
        case keep, close
    }

    /// A load balancing algorithm.
    package enum Algorithm: String, Sendable, CaseIterable {
        case roundRobin = "round_robin"
        case leastConnections = "least_connections"
        case leastTime = "least_time"
        case random
        case ipHash = "ip_hash"
        case consistentHash = "consistent_hash"
        case maglev
    }

    /// The request attribute that `consistent_hash` and `maglev` hash; if it is missing, the client address is used.
    package enum HashKey: Sendable, Equatable {
        case clientIP
        /// The hash key is the value of the request header with this lowercase name.
        case header(String)
        case cookie(String)
        /// The hash key is the request path, without the query.
        case path
        /// The hash key is the expansion of a ``Template`` with request variables.
        case template(String)
    }

    package struct Backend: Sendable, Equatable {
        /// The backend name, unique within the pool; defaults to the address as written.
        package var name: String
        package var address: Endpoint
        /// The backend's relative share of the pool's traffic, 0 to 256; 0 receives none.
        ///
        /// Default 1.
        package var weight: Int
        /// The maximum number of in-flight requests to this backend, 1 to 1,000,000; unlimited by default.
        package var maxConnections: Int?
        /// The backend's zone, compared with `node.zone`; none by default.
        package var zone: String?
        /// The backup level: 0, the default, is primary; a higher level is used only while no lower one is usable.
        package var backupLevel = 0
        /// Which addresses of a host name are used.
        ///
        /// Default `all`.
        package var addressSelection = AddressSelection.all
        /// Whether the backend comes from a ``BackendSource``.
        package var isFromSource: Bool = false
        /// The name of the `backends` entry, such as a host name, that expanded to this backend; nil for a directly listed backend.
        package var parentEntryName: String?
        /// The host name's current addresses in connection order; empty for a literal address.
        package var resolvedAddresses: [Endpoint] = []
        /// The backend's `check_port` or `check_address`, which overrides the health check's `port`.
        package var checkTarget: HealthCheck.Target?
    }

    /// Which addresses of a host name receive traffic.
    package enum AddressSelection: String, Sendable, CaseIterable {
        /// Uses one of the host name's resolved addresses at a time, and fails over to the next.
        case one
        /// Uses all of the host name's resolved addresses of one IP family, each as a separate backend.
        case all
    }

    /// An external list of backends.
    package struct BackendSource: Sendable, Equatable {
        package var kind: Kind
        /// The default settings for backends from the external list; the name and address are placeholders.
        package var backendDefaults: Backend

        package init(kind: Kind, backendDefaults: Backend) {
            self.kind = kind
            self.backendDefaults = backendDefaults
        }

        package enum Kind: Sendable, Equatable {
            /// Backends discovered from the DNS SRV records of this name.
            case srvRecords(String)
            case file(String)
            indirect case url(RemoteList)
            /// A named backend list that the pool's dynamic source, such as Kubernetes, keeps up to date.
            case supplied(String)

            /// The SRV records' name, the file's path, or the URL.
            package var location: String {
                switch self {
                case .srvRecords(let name), .supplied(let name): name
                case .file(let path): path
                case .url(let list): list.url
                }
            }
        }
    }

    /// The traffic ramp-up for a new or recovered backend.
    package struct SlowStart: Sendable, Equatable {
        /// The time over which a backend's traffic ramps from 10 % to its full share, 1 s to 1 h.
        ///
        /// Default 30 s: caches and JIT compilers are warm by then.
        package var window: Duration

        package init(window: Duration) { self.window = window }
    }

    /// Backend timeouts.
    package struct Timeouts: Sendable, Equatable {
        /// The timeout for establishing a connection; default 2 s.
        package var connect: Duration
        /// The timeout from the end of the request to the final response head; default 30 s.
        package var response: Duration
        /// The maximum time without activity during a backend request or response; default 60 s.
        package var idle: Duration
        /// How long an idle connection stays pooled; nil, the default, uses ``idle``.
        package var keepalive: Duration?
        /// The maximum inactivity on an upgraded connection, such as a WebSocket.
        ///
        /// Default 1 h, as in HAProxy's manual: many applications send nothing for minutes.
        package var tunnel = Duration.seconds(3_600)
        /// Whether the configuration sets ``idle``.
        package var isIdleExplicit: Bool = false

        /// The maximum time between two events of an event stream; default 1 h, as for tunnels.
        package var eventStreamIdle: Duration { isIdleExplicit ? idle : .seconds(3_600) }
    }

    /// The queue of requests waiting for backend capacity.
    package struct Queue: Sendable, Equatable {
        /// The maximum number of queued requests on this node; further ones get 503.
        ///
        /// Default 1,024.
        package var maxQueuedRequests: Int
        /// The maximum time in the queue, after which a request gets 503.
        ///
        /// Default 5 s.
        package var timeout: Duration
        package var order: Order = .arrival

        package enum Order: String, Sendable, CaseIterable {
            case arrival
            /// Newest first while clients give up on queued requests, and oldest first otherwise.
            case adaptive
        }
    }
}

extension Pool {
    /// Whether the pools are equal apart from their backends.
    package func hasSameSettings(as other: Pool) -> Bool {
        self.options == other.options && self.name == other.name && self.origin == other.origin
    }
}

/// The `passive_health` of a pool: outlier ejection based on live traffic.
package struct PassiveHealth: Sendable, Equatable {
    /// The number of consecutive connection errors, timeouts or ``failureStatuses`` that ejects a backend.
    ///
    /// Default 5, as in Envoy.
    package var consecutiveFailures: Int
    /// The statuses that count as failures, 500 to 599; empty (`off`) for none.
    ///
    /// Default 502, 503 and 504, which indicate a broken backend, whereas 500 indicates one broken page.
    package var failureStatuses: [ClosedRange<Int>]
    /// The period within which repeated timeouts and ``failureStatuses`` for one client and path count as one failure.
    ///
    /// Default 1 min: a user who reloads a broken page must not eject its backend.
    package var deduplicationWindow: Duration
    /// The duration of the first ejection; the n-th lasts n times as long.
    ///
    /// Default 10 s.
    package var baseEjectionTime: Duration
    /// The maximum ejection duration.
    ///
    /// Default 5 min.
    package var maxEjectionTime: Duration
    /// The maximum percentage of backends ejected at once, 0 to 100.
    ///
    /// One backend can always be ejected, unless this is 0 or it is the only one. Default 50.
    package var maxEjectedPercent: Int
    /// Whether the configuration sets an ejection time, which then holds however busy the pool is.
    package var hasExplicitTimes: Bool = false
}

package import Base

/// An entry of `pools`: a named set of backends with one algorithm, one health check, one set of limits.
@dynamicMemberLookup
@usableFromInline
package struct Pool: Sendable, Equatable {
    /// The key in the file.
    package var name: String
    /// Backends in the file's order, names unique; empty only where ``sources`` has all of them.
    ///
    /// As read from the file, one that is named by host stands for all its addresses. The data plane is given pools in which
    /// each stands for one.
    package var backends: [Backend] = []
    /// What it comes from, such as `container shop-web-1`; nil for the file.
    package var origin: String?
    /// Lists of backends that are kept elsewhere and change by themselves.
    package var sources: [BackendSource] = []
    /// All else; a pool shows these as properties of its own.
    @usableFromInline
    package var options: CopyOnWrite<Options> = Options.defaults

    @inlinable
    @inline(__always)
    package subscript<Value>(dynamicMember path: WritableKeyPath<Options, Value>) -> Value {
        // Straight from the box: a getter in between would copy all options.
        get { options.box.value[keyPath: path] }
        _modify { yield &options.value[keyPath: path] }
    }

    /// How a pool treats its backends.
    @usableFromInline
    package struct Options: Sendable, Equatable {
        static let defaults = CopyOnWrite(Self())

        /// How a backend is chosen.
        ///
        /// Default `round_robin`, as nginx, HAProxy and Envoy: whoever knows one of them knows what to expect.
        package var algorithm = Algorithm.roundRobin
        /// What `consistent_hash` and `maglev` hash; default `client_ip`, which every request has.
        package var hashKey = HashKey.clientIP
        /// Active health check; nil when none is configured.
        @Boxed package var healthCheck: HealthCheck?
        /// Passive health; nil when switched off with `passive_health: off`.
        ///
        /// On by default: a backend that fails should not wait for its next check, and a pool may have no check at all.
        @Boxed package var passiveHealth: PassiveHealth? = .defaults
        /// Idle connections kept for each event loop and backend; 0 closes after each exchange.
        ///
        /// Default 32: nginx's documented start; enough for some thousand requests a second at 10 ms each.
        package var keepalive = 32
        /// How long backends may take.
        package var timeouts = Timeouts.defaults
        /// Requests that wait while every usable backend is at `max_connections`.
        package var queue = Queue.defaults
        /// Whether the node is ready only while this pool has a usable backend.
        ///
        /// Default false: one dead pool of many must not take the others' traffic away.
        package var critical = false
        /// How a backend that comes (back) up takes on its share; nil, the default, for at once.
        ///
        /// Off by default: most backends are warm when they report that they are healthy, and the others carry what a ramp holds
        /// back.
        package var slowStart: SlowStart?
        /// Per cent of the pool that may be down before all of it is used again, 0 to 100; nil (`off`), the default, for never.
        ///
        /// Off by default: when every backend is unhealthy, a client is better served by an honest 503.
        package var panicThreshold: Int?
        /// What keeps a client at its backend; nil, the default, for nothing.
        @Boxed package var sticky: Sticky?
        /// The version of the PROXY protocol that tells backends the clients' addresses; nil, the default, for none.
        package var sendProxy: SendProxy?
        /// How its backends speak TLS; nil, the default, when they do not.
        @Boxed package var tls: TLS?
        /// Whether its backends speak HTTP/2 (`protocol: h2`): agreed on by ALPN with TLS, by prior knowledge without.
        ///
        /// Default false.
        package var isHTTP2 = false
        /// Exchanges at a time on one connection of HTTP/2, 1 to 10,000; backends may ask for fewer.
        ///
        /// Default 100: what RFC 9113 section 6.5.2 wants of every server.
        package var concurrentStreams = 100
        /// When requests go to another backend; nil, the default, for ``Retries/defaults`` without a budget.
        @Boxed package var retries: Retries?
        /// Exchanges in flight at a time with all of its backends together, 1 to 1,000,000; nil, the default, for no limit.
        package var maxConnections: Int?
        /// Whether a request is given up at its backend when its client ends its side of the connection.
        ///
        /// Default false: such a client may only have finished sending, and still wait for the answer.
        package var abortsOnClose = false
        /// Whether a request's body is buffered before a backend gets the request, as far as there is room for it.
        ///
        /// Default false: a body is passed on as it comes.
        package var buffersRequests = false
        /// What becomes of connections of listeners with `protocol: tcp` when checks find their backend down.
        ///
        /// Default `keep`, as HAProxy and Envoy: a check that fails says nothing of a session that works, and whoever is closed
        /// loses its state.
        package var onDown = OnDown.keep
        /// How long such connections may stay at a backend that an operator drains, counted from the decision; nil, the default,
        /// for as long as they last.
        ///
        /// Without it a drain breaks nothing, and may never end.
        package var drainDeadline: Duration?
    }

    /// A version of the PROXY protocol.
    package enum SendProxy: String, Sendable, CaseIterable {
        case v1, v2
    }

    /// What becomes of connections whose backend goes down.
    package enum OnDown: String, Sendable, CaseIterable {
        case keep, close
    }

    /// How a backend is chosen.
    package enum Algorithm: String, Sendable, CaseIterable {
        case roundRobin = "round_robin"
        case leastConnections = "least_connections"
        case random
        case ipHash = "ip_hash"
        case consistentHash = "consistent_hash"
        case maglev
    }

    /// What `consistent_hash` and `maglev` hash; a request without it is hashed by client address.
    package enum HashKey: Sendable, Equatable {
        case clientIP
        /// A header field's value (lower-case name).
        case header(String)
        case cookie(String)
        /// The path without the query.
        case path
        /// A text with values of the request; see ``Template``.
        case template(String)
    }

    package struct Backend: Sendable, Equatable {
        /// Unique in its pool; the address as written unless `name` says otherwise.
        package var name: String
        package var address: Endpoint
        /// Share of the pool's work relative to the others, 0 to 256; 0 takes none.
        ///
        /// Default 1.
        package var weight: Int
        /// Exchanges in flight at a time, at most, 1 to 1,000,000; nil, the default, for no limit.
        package var maxConnections: Int?
        /// Its zone, by the names of `node.zone`; nil, the default, for none in particular.
        package var zone: String?
        /// When it is used: 0, the default, always; from 1 on only while no backend with a lower number is usable.
        package var backup = 0
        /// Which addresses of a host name it stands for.
        ///
        /// Default `all`.
        package var addresses = AddressUse.all
        /// The name of its entry in the configuration, where that stands for several addresses; nil for one that is an entry by
        /// itself.
        package var entry: String?
        /// The addresses that its host name has now, in the order in which connections try them; empty for an address.
        package var resolved: [Endpoint] = []
    }

    /// Which addresses of a host name take work.
    package enum AddressUse: String, Sendable, CaseIterable {
        /// One at a time, and the next when it fails.
        case one
        /// All of one family, each as a backend of its own.
        case all
    }

    /// A list of backends that is not in the configuration itself.
    package struct BackendSource: Sendable, Equatable {
        package var kind: Kind
        /// What the backends of the list have unless it says otherwise; name and address mean nothing.
        package var template: Backend

        package enum Kind: Sendable, Equatable {
            /// In the SRV records of this name.
            case services(String)
            case file(String)
            indirect case url(RemoteList)
            /// The source of the pool keeps it up to date, by this name.
            case supplied(String)
        }
    }

    /// The ramp of a backend that comes (back) up.
    package struct SlowStart: Sendable, Equatable {
        /// From a tenth of its share to the whole, 1 s to 1 h.
        ///
        /// Default 30 s: caches and just-in-time compilers are warm by then.
        package var window: Duration
    }

    /// How long a backend may take.
    package struct Timeouts: Sendable, Equatable {
        /// To establish a connection; default 2 s.
        package var connect: Duration
        /// From the end of the request to the head of the final response; default 30 s.
        package var response: Duration
        /// Silence in the middle of an exchange; default 60 s.
        package var idle: Duration
        /// How long a connection is kept without an exchange; nil, the default, for as long as ``idle`` says.
        package var keepalive: Duration?
        /// Silence on a connection that has changed its protocol, such as a WebSocket's.
        ///
        /// Default 1 h, as in HAProxy's manual: many applications send nothing for minutes, and must not be disconnected for it.
        package var tunnel = Duration.seconds(3_600)
    }

    /// The wait for a backend with room.
    package struct Queue: Sendable, Equatable {
        /// Requests that may wait on this node; one more is answered 503.
        ///
        /// Default 1,024.
        package var limit: Int
        /// Longest wait, then 503.
        ///
        /// Default 5 s.
        package var timeout: Duration
    }
}

extension Pool {
    /// Whether nothing but the backends differs.
    package func isSame(as other: Pool) -> Bool {
        self.options == other.options && self.name == other.name && self.origin == other.origin
    }
}

/// The `health_check` of a pool; fields mean what Envoy's of the same name mean.
package struct HealthCheck: Sendable, Equatable {
    /// What is asked of a backend.
    package var kind: Kind
    /// The port that is asked, on the backend's host; nil, the default, for the backend's own.
    ///
    /// What listens there is another server than the backend: it is asked without the pool's TLS and PROXY header.
    package var port: Int?
    /// Between two checks of one backend; jittered by 10 %.
    ///
    /// Default 5 s.
    package var interval: Duration
    /// For one check, connecting included.
    ///
    /// Default 1 s.
    package var timeout: Duration
    /// Consecutive successes that make a backend healthy again (the first result after start counts at once).
    ///
    /// Default 1.
    package var healthyThreshold: Int
    /// Consecutive failures that make a backend unhealthy.
    ///
    /// Default 3.
    package var unhealthyThreshold: Int

    /// What is asked of a backend.
    package enum Kind: Sendable, Equatable {
        /// A connection that opens is a success.
        case tcp
        /// A connection is a success when `expect` comes back over it, after `send` was sent if there is any.
        case text(send: [UInt8], expect: [UInt8])
        /// A datagram is sent; an answer is a success when it contains the bytes of `expect`, which may be empty for any answer.
        case udp(send: [UInt8], expect: [UInt8])
        /// A request over HTTP; success when the answer is as it says.
        case http(Request)
        /// `grpc.health.v1.Health/Check`; success when the service, or with an empty name the whole backend, is serving.
        case grpc(service: String)
    }

    /// What a check of type `http` asks, and what a healthy backend answers.
    package struct Request: Sendable, Equatable {
        /// The method: any token except CONNECT.
        ///
        /// Default GET.
        package var method = "GET"
        /// Default `/`.
        package var path = "/"
        /// The value of `Host`; nil, the default, for the backend's address.
        package var host: String?
        /// More header fields; one named User-Agent takes the place of the node's.
        package var headers: [Route.HeaderLine] = []
        /// Statuses of a healthy backend.
        ///
        /// Default 200.
        package var expectedStatuses = [200...200]
        /// What has to be in the body's first 64 KiB; nil, the default, for any body.
        package var expected: Content?

        package init(path: String = "/", host: String? = nil, expectedStatuses: [ClosedRange<Int>] = [200...200]) {
            self.path = path
            self.host = host
            self.expectedStatuses = expectedStatuses
        }
    }

    /// Something that a body may have in it.
    package enum Content: Sendable, Equatable {
        case bytes([UInt8])
        /// What a PCRE2 expression matches.
        case regex(String)
    }
}

/// The `passive_health` of a pool: ejection by what live traffic shows.
package struct PassiveHealth: Sendable, Equatable {
    /// Consecutive failures that eject a backend: connections that fail or break, late answers, and those of ``statuses``.
    ///
    /// Default 5, as Envoy.
    package var consecutiveFailures: Int
    /// Statuses of answers that are failures, 500 to 599; empty (`off`) for none.
    ///
    /// Default 502, 503 and 504: these say that a backend cannot work. A 500 says that one page is broken.
    package var statuses: [ClosedRange<Int>]
    /// The period in which late answers and those of ``statuses`` count only once for each client and path.
    ///
    /// Default 1 min: a user who reloads a broken page must not eject its backend.
    package var window: Duration
    /// First ejection; the n-th lasts n times as long.
    ///
    /// Default 10 s.
    package var baseEjection: Duration
    /// Longest ejection.
    ///
    /// Default 5 min.
    package var maxEjection: Duration
    /// Share of a pool's backends that may be ejected at a time, in per cent, 0 to 100; one may always be, unless it is
    /// 0 or the pool's only one.
    ///
    /// Default 50.
    package var maxEjectedPercent: Int
}

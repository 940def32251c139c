/// An entry of `listeners`: an address and what happens to what arrives there.
package struct Listener: Sendable, Equatable {
    /// The key in the file.
    package var name: String
    /// `FileDescriptorName=` of a socket unit; its sockets win over ``address`` when systemd passed them.
    package var socket: String?
    /// Where it listens: `.ip` or `.unix`; nil only for a listener with a ``socket``.
    package var address: Endpoint?
    /// Routes in the file's order; `pool:` on the listener is one route that matches everything.
    package var routes: [Route]
    /// The routes that objects outside of the file add; empty without any, else all groups.
    package var added: [RouteGroup] = []
    /// What one client may send.
    package var limits: Limits
    /// How long a client may take.
    package var timeouts: Timeouts
    /// The only peers that may connect; empty, the default, for all.
    package var acceptFrom: [AddressRange] = []
    /// Load balancers in front whose connections all begin with a PROXY header; those of other peers must not have one.
    package var acceptProxy: [AddressRange] = []
    /// Proxies whose `X-Forwarded-*` and `Forwarded` fields are believed.
    package var trustedProxies: [AddressRange] = []
    /// Further header fields that are believed from these proxies; not by default, as many proxies pass on those that clients
    /// send.
    package var trustedFields: [TrustedField] = []
    /// The node's name in the Via field of requests; nil, the default, for none: backends such as nginx do not compress for
    /// requests that have one.
    package var via: String?
    /// How clients speak TLS; nil, the default, when they do not.
    package var tls: TLS?
    /// Whether clients may speak HTTP/2: with TLS when ALPN agrees on it, without TLS when they begin with its preface.
    ///
    /// Default true.
    package var http2 = true
    /// Whether clients may speak HTTP/3, on the same port of UDP; default false.
    package var http3 = false
    /// How many requests are let through; nil, the default, for all.
    package var rateLimit: RateLimit?
    /// What one client may have open at a time; nil, the default, for no limit.
    package var clientLimit: ClientLimit?
    /// `ban`: who is refused for what they did, or since a list has them.
    package var bans: [BanRule] = []
    /// Client connections at a time, 1 to 10,000,000; more wait in the kernel's queue.
    ///
    /// nil, the default: the node's limit is enough where one listener need not leave room for another.
    package var maxConnections: Int?
    /// Requests under way at a time, 1 to 10,000,000; one more is answered 503.
    ///
    /// nil, the default, for no limit.
    package var maxRequests: Int?
    /// Protocols that clients may change to, in lower case; empty (`off`) for none.
    ///
    /// Default `websocket`: applications that use it expect it to work, and a backend without it answers as to any other request.
    package var upgrades = ["websocket"]
    /// What pages of other origins may do where no route says it, also to learn that there is none; nil where backends handle that.
    package var crossOrigin: Route.CrossOrigin?
    /// How answers are changed, unless a route says otherwise.
    package var answers = Answers()
    /// Where connections go on a listener with `protocol: tcp`, in the file's order; nil on all others, which have ``routes``.
    package var streams: [StreamRoute]?
    /// Limits on the sessions of a listener with `protocol: udp`; nil on all others.
    package var sessions: Sessions?
    /// Which requests are sampled for traces; nil where requests have no spans, as without a section `traces`.
    package var sample: Traces.Sample?
    /// Whether the listener answers the HTTP challenges of certificate authorities, before any route.
    ///
    /// True for plain http listeners if the file has a section `certificates`.
    package var answersAuthorities = false
    /// What it says for all its routes, also for those that objects outside of the file add.
    var access = AccessKeys()

    /// An element of `trusted_fields`.
    package enum TrustedField: String, Sendable, CaseIterable {
        case port = "x-forwarded-port"
        case prefix = "x-forwarded-prefix"
        case realIP = "x-real-ip"
    }

    /// Limits on a request, each with the answer it leads to.
    package struct Limits: Sendable, Equatable {
        /// Bytes of a request's head, request line and final empty line included; more is answered 431.
        ///
        /// Default 32 KiB: what nginx takes with its default four large buffers.
        package var headerSize: Int
        /// Fields in a request's head; more is answered 431.
        ///
        /// Default 100, as Envoy and Apache.
        package var headerFields: Int
        /// Bytes of a request's body; more is answered 413.
        ///
        /// nil (`unlimited`), the default: bodies are streamed and cost the node no memory.
        package var bodySize: Int?
        /// Requests at a time on one connection of HTTP/2, 1 to 10,000.
        ///
        /// Default 128, as nginx.
        package var concurrentStreams = 128
        /// The lowest average rate, in bytes a second, at which a client must send a body and read an answer.
        ///
        /// Default 0, any rate: some programs send what they have when they have it.
        package var minRate = 0
    }

    /// How long a client may keep the node waiting.
    package struct Timeouts: Sendable, Equatable {
        /// From a request's first byte to the end of its head; answered 408.
        ///
        /// Default 10 s.
        package var head: Duration
        /// Between two reads of a request's body; answered 408.
        ///
        /// Default 30 s.
        package var body: Duration
        /// Between two requests of one connection, and for one write to make progress.
        ///
        /// Default 60 s.
        package var idle: Duration
    }
}

package import Base

/// One entry of a listener's `routes`: a condition on a request, and what becomes of those that match.
@dynamicMemberLookup
@usableFromInline
package struct Route: Sendable, Equatable {
    /// All conditions must hold; a route without conditions matches everything.
    package var match: Match
    package var target: Target
    /// What its limits are counted by, the same on all nodes; nil for its place among the listener's routes.
    package var countedAs: String?
    /// All else; a route shows these as properties of its own.
    @usableFromInline
    package var options: CopyOnWrite<Options> = Options.none

    @inlinable
    @inline(__always)
    package subscript<Value>(dynamicMember path: WritableKeyPath<Options, Value>) -> Value {
        // Straight from the box: a getter in between would copy all options.
        get { options.box.value[keyPath: path] }
        _modify { yield &options.value[keyPath: path] }
    }

    /// What a route does besides matching and leading somewhere.
    @usableFromInline
    package struct Options: Sendable, Equatable {
        static let none = CopyOnWrite(Self())

        /// A folder in which a file is looked for first; nil for none.
        @Boxed package var files: Files?
        /// What the backend sees in place of path and host.
        package var rewrite = Rewrite()
        /// Changes of the fields that the backend sees.
        package var requestHeaders = HeaderChanges()
        /// Changes of the fields that the client sees.
        package var responseHeaders = HeaderChanges()
        /// Whether and how requests are copied to another pool; nil for no copies.
        @Boxed package var mirror: Mirror?
        /// Replace the timeouts of the pool and of the listener.
        package var timeouts = Timeouts()
        /// Replace the listener's limits.
        package var limits = Limits()
        /// Replace the pool's retries; nil keeps those.
        @Boxed package var retries: Retries?
        /// Applies in addition to the listener's rate limit.
        @Boxed package var rateLimit: RateLimit?
        /// Applies in addition to the listener's.
        @Boxed package var clientLimit: ClientLimit?
        /// Count in addition to the listener's.
        package var bans: [BanRule] = []
        /// Protocols that clients may change to, in place of the listener's; nil keeps those.
        package var upgrades: [String]?
        /// Whether its requests have spans where the listener's have; default true.
        package var isTraced = true
        /// How clients authenticate, as the route or else its listener says; nil lets everybody in.
        @Boxed package var authentication: AuthenticationMethod?
        /// Whether its identity headers are stripped only from requests for its hosts, instead of on the whole listener.
        package var hasHostScopedIdentity = false
        /// What pages of other origins may do, as the route or else its listener says; nil leaves that to backends.
        @Boxed package var crossOrigin: CrossOrigin?
        /// How answers are changed; each key that is set replaces the listener's.
        package var answers = Answers()
    }

    /// Conditions on a request; nil and empty mean "any".
    package struct Match: Sendable, Equatable {
        /// Host patterns, lower case, without port; one must match.
        package var hosts: [Host] = []
        package var client: Client?
        package var path: Path?
        /// Method names, one of which must be the request's (case-sensitive).
        package var methods: [String] = []
        /// Conditions on header fields (lower-case names); all must hold.
        package var headers: [NamedValue] = []
        /// Conditions on cookies; all must hold.
        package var cookies: [NamedValue] = []
        /// Conditions on query parameters; all must hold.
        package var query: [NamedValue] = []
        /// Conditions on what maps have for the request; all must hold.
        package var maps: [NamedValue] = []
        /// The body's condition, looked at last.
        @Boxed package var body: Body?
    }

    /// Addresses, one of which must be the client's, or must not.
    package struct Client: Sendable, Hashable {
        /// Networks and addresses; never empty.
        package var ranges: [AddressRange]
        /// `{not: [...]}`.
        package var isNegated = false
    }

    package enum Host: Sendable, Hashable {
        /// The whole name.
        case exact(String)
        /// `*.example.com`, held as `example.com`: one or more labels before the suffix.
        case wildcard(suffix: String)
    }

    /// A condition on the path (without the query), compared byte by byte.
    package enum Path: Sendable, Hashable {
        /// `path`: the whole path.
        case exact(String)
        /// `path_prefix`: `/v1` matches `/v1` and `/v1/x`, not `/v10`. Never ends in `/`, but for `/` itself.
        case prefix(String)
        /// `path_regex`: a PCRE2 expression that must match the whole path.
        case regex(String)
    }

    package struct NamedValue: Sendable, Equatable {
        /// Name of the field, cookie or parameter.
        package var name: String
        package var value: Value
    }

    package enum Value: Sendable, Equatable {
        /// The value itself (the short form `name: "value"`).
        case exact(String)
        /// `{prefix: x}`.
        case prefix(String)
        /// `{regex: x}`: a PCRE2 expression that must match the whole value.
        case regex(String)
        /// `{present: true}`, or `{present: false}` for "must be absent".
        case present(Bool)
    }
}

// Defines where a route sends requests and how it modifies them.

package import Base

extension Route {
    /// The destination of a route's requests.
    package enum Target: Sendable, Equatable {
        /// Proxies to one pool, given by its index in ``Configuration/pools``.
        case pool(Int)
        /// `pools`: splits traffic by weight, choosing a pool at random or by the hash of `key`.
        case split([WeightedTarget], key: Pool.HashKey?)
        /// Proxies to the pool whose name a template yields for each request; the route is skipped if no such pool exists.
        ///
        /// `pools` lists all pool names in the order of ``Configuration/pools``, with nil for a TCP-only pool.
        case named(String, pools: [String?])
        indirect case redirect(Redirect)
        case respond(DirectResponse)
    }

    /// One destination of a weighted traffic split.
    package struct WeightedTarget: Sendable, Equatable {
        /// The target pool's index in ``Configuration/pools``; nil if ``errorStatus`` is set.
        package var poolIndex: Int?
        /// The error status, 400 to 599, to respond with instead of proxying.
        package var errorStatus: Int?
        /// The relative weight, 0 to 1,000,000; 0 gets no traffic.
        ///
        /// Default 1.
        package var weight: Int
        /// A copy of the route with this target's own actions, such as header changes; nil if all targets of the split share them.
        ///
        /// Only Docker or Kubernetes routes set it.
        @Boxed package var route: Route?

        package init(poolIndex: Int? = nil, errorStatus: Int? = nil, weight: Int) {
            self.poolIndex = poolIndex
            self.errorStatus = errorStatus
            self.weight = weight
        }
    }

    package enum PathChange: Sendable, Equatable {
        /// `path`: replaces the whole path.
        case whole(String)
        /// `path_prefix`: replaces the matched prefix; has no trailing slash unless it is `/`.
        case prefix(String)
        /// `path_prefix` on a route with `path_starts_with`: replaces the matched bytes.
        case start(String)
    }

    /// The `query` of a rewrite or redirect.
    package enum QueryChange: Sendable, Equatable {
        /// Replaces the whole query, given without `?`; empty removes it.
        case whole(String)
        /// `set` and `remove`: replaces or removes parameters by name, leaving the others as sent.
        case parameters(set: [Parameter], removed: [String])

        /// The new query string or parameter values, which may contain `${name}` request variables.
        package var templates: [String] {
            switch self {
            case .whole(let text): [text]
            case .parameters(let set, _): set.map(\.value)
            }
        }
    }

    /// An unescaped query parameter.
    package struct Parameter: Sendable, Equatable {
        package var name: String
        package var value: String

        package init(name: String, value: String) {
            self.name = name
            self.value = value
        }
    }

    /// The `rewrite` of a route: changes to the URL sent to the backend.
    package struct Rewrite: Sendable, Equatable {
        /// The value of ``host`` that stands for the host of whichever backend receives the request.
        package static let backendHost: String = "${backend_host}"

        package var path: PathChange?
        /// Changes to the query string sent to the backend; nil keeps the client's query.
        package var query: QueryChange?
        /// The Host header sent to the backend, with an optional port; nil keeps the client's.
        package var host: String?

        package init(path: PathChange? = nil, query: QueryChange? = nil, host: String? = nil) {
            self.path = path
            self.query = query
            self.host = host
        }
    }

    /// The `redirect` of a route, which always produces an absolute URI.
    package struct Redirect: Sendable, Equatable {
        /// The redirect status: 301, 302, 303, 307 or 308; nil, the default, is 301 for GET and HEAD, and otherwise 308.
        package var status: Int?
        /// The redirect's scheme, `http` or `https`; nil keeps the request's scheme.
        package var scheme: String?
        /// The host to redirect to, without a port; nil keeps the request's host.
        package var host: String?
        /// The redirect's port; nil keeps the request's port, or drops it if the scheme or host changes.
        package var port: Int?
        package var path: PathChange?
        /// Whether the redirect's `Location` omits the request's query string.
        package var stripsQuery: Bool
        /// Changes to the redirect's query string; nil keeps the client's query.
        package var query: QueryChange?

        package init(
            status: Int? = nil,
            scheme: String? = nil,
            host: String? = nil,
            port: Int? = nil,
            path: PathChange? = nil,
            stripsQuery: Bool = false
        ) {
            self.status = status
            self.scheme = scheme
            self.host = host
            self.port = port
            self.path = path
            self.stripsQuery = stripsQuery
        }
    }

    /// The `respond` of a route: a fixed response, sent without a backend.
    package struct DirectResponse: Sendable, Equatable {
        /// The response status, 200 (the default) to 599.
        package var status: Int
        /// The response body, at most 64 KiB; empty by default.
        package var body: String
        /// Additional headers of the fixed response; with a body, `content-type` defaults to `text/plain;
        /// charset=utf-8`.
        package var headers: [HeaderLine]
        /// Whether this is `respond: readiness`, whose status is 503 while the node is unready.
        package var reportsReadiness: Bool

        package init(status: Int = 200, body: String = "", headers: [HeaderLine] = [], reportsReadiness: Bool = false) {
            self.status = status
            self.body = body
            self.headers = headers
            self.reportsReadiness = reportsReadiness
        }
    }

    /// A configured header name and value.
    package struct HeaderLine: Sendable, Equatable {
        package var name: String
        /// The header value, limited to visible ASCII and interior spaces.
        package var value: String

        package init(name: String, value: String) {
            self.name = name
            self.value = value
        }
    }

    /// `request_headers` and `response_headers`, applied in the order remove, set, add.
    package struct HeaderChanges: Sendable, Equatable {
        /// Headers that replace all existing ones of the same name.
        package var set: [HeaderLine]
        /// Headers appended after the existing ones.
        package var add: [HeaderLine]
        /// The lowercase names of the headers to remove.
        package var remove: [String]
        /// Which alternative spellings, such as `X_User`, of the headers in ``set`` and ``remove`` are also removed;
        /// nil for responses and for routes without `request_headers`.
        package var removedVariants: Variants?
        /// `remove_cookies`: the names of the request cookies to remove, and prefixes that end in `*`.
        package var removedCookies: [String] = []

        package init(set: [HeaderLine] = [], add: [HeaderLine] = [], remove: [String] = []) {
            self.set = set
            self.add = add
            self.remove = remove
        }

        /// `remove_variants`: spellings of a header name with other separators than hyphens.
        package enum Variants: String, Sendable, CaseIterable {
            /// Header name spellings with dots or underscores instead of hyphens, such as `X.User` and `X_User`.
            case all
            /// Only header name spellings with at least one dot, such as `X.User` for `X-User`.
            case dotted
            case off
        }

        /// The names of the headers that ``remove`` and ``set`` take out of a message.
        package var droppedNames: [String] { self.remove + self.set.map(\.name) }

        package var isEmpty: Bool {
            self.set.isEmpty && self.add.isEmpty && self.remove.isEmpty && self.removedCookies.isEmpty
        }
    }

    /// The `mirror` of a route: requests are copied to another pool, whose responses are discarded.
    package struct Mirror: Sendable, Equatable {
        /// Index of the pool in ``Configuration/pools``.
        package var poolIndex: Int
        /// The integer part of the percentage of requests to mirror.
        ///
        /// Default 100.
        package var percent: Int
        /// The fractional part of the mirrored percentage, in requests per million: 5,000 for 12.5%.
        package var fractionPerMillion: Int
        /// The maximum body size in bytes; larger requests are not mirrored.
        ///
        /// Default 64 KiB, since copies are buffered in memory.
        package var maxBodyBytes: Int

        package init(poolIndex: Int, percent: Int, fractionPerMillion: Int = 0, maxBodyBytes: Int) {
            self.poolIndex = poolIndex
            self.percent = percent
            self.fractionPerMillion = fractionPerMillion
            self.maxBodyBytes = maxBodyBytes
        }

        /// The number of requests per million to mirror.
        package var ratePerMillion: Int { percent * 10_000 + fractionPerMillion }
    }

    /// The `timeouts` of a route; nil inherits the pool's or listener's value.
    package struct Timeouts: Sendable, Equatable {
        /// Replaces the pool's response timeout.
        @Boxed package var response: Duration?
        /// Replaces the pool's idle timeout.
        @Boxed package var idle: Duration?
        /// Replaces the listener's body timeout.
        @Boxed package var body: Duration?
        /// Replaces the pool's tunnel timeout.
        @Boxed package var tunnel: Duration?
        /// The timeout for the whole request, including retries and the response body; unlimited by default.
        @Boxed package var request: Duration?
        /// Limits each attempt, from sending the request to the end of the response; unlimited by default.
        @Boxed package var attempt: Duration?

        package init(
            response: Duration? = nil,
            idle: Duration? = nil,
            body: Duration? = nil,
            tunnel: Duration? = nil,
            request: Duration? = nil,
            attempt: Duration? = nil
        ) {
            self.response = response
            self.idle = idle
            self.body = body
            self.tunnel = tunnel
            self.request = request
            self.attempt = attempt
        }
    }

    /// The `limits` of a route, which override the listener's.
    package struct Limits: Sendable, Equatable {
        /// The route's request body size limit; nil inherits the listener's.
        package var bodySize: BodySize?

        package init(bodySize: BodySize? = nil) {
            self.bodySize = bodySize
        }
    }

    /// A limit on the request body size.
    package enum BodySize: Sendable, Equatable {
        case unlimited
        case bytes(Int)
    }

    /// `match.body`: a condition on the request body.
    package struct Body: Sendable, Equatable {
        package var selector: Selector
        package var test: Test
        /// The maximum body size in bytes; a larger body does not match.
        ///
        /// Nil, the default, matches a body of any size.
        package var maxBodyBytes: Int?

        package init(selector: Selector, test: Test, maxBodyBytes: Int?) {
            self.selector = selector
            self.test = test
            self.maxBodyBytes = maxBodyBytes
        }

        package enum Selector: Sendable, Equatable {
            /// Selects a value in a JSON body by the unescaped tokens of a JSON pointer (RFC 6901); empty selects the whole document.
            case json(pointer: [String])
            /// `form_field`: selects a field of an `application/x-www-form-urlencoded` body.
            case form(name: String)
            /// Selects the whole request body, unparsed.
            case whole
        }

        /// How the selected part of the request body is compared.
        package enum Test: Sendable, Equatable {
            /// `equals` with a string: the selected JSON string or form field must equal it.
            case text(String)
            /// `equals` with an unquoted number, `true`, `false` or `null`: the selected body value must have exactly this spelling.
            case literal(String)
            /// `prefix`: the selected body value must start with this string.
            case prefix(String)
            /// `regex`: must match the selected JSON value or form field in full; if none is selected, it may match anywhere in the body.
            case regex(String)
            /// `present`: whether the selected JSON value or form field must exist or must be absent.
            case present(Bool)
        }
    }

    /// One route per target of a weighted split; empty unless the targets have different actions.
    package var splitTargetRoutes: [Route] {
        if case .split(let shares, _) = target { shares.compactMap(\.route) } else { [] }
    }

    /// Creates a route that forwards all requests unchanged to one pool.
    package init(catchAllTo pool: Int) {
        self.init(match: Match(), pool: pool)
    }

    /// A route that redirects all requests to HTTPS.
    package static var httpsRedirect: Self {
        Self(match: Match(), target: .redirect(Redirect(status: 307, scheme: "https", host: "${host}:${port}")))
    }

    /// A route that responds 400 to plaintext requests that cannot be redirected to HTTPS because they have no host.
    package static var tlsRequiredErrorRoute: Self {
        Self(match: Match(), target: .respond(DirectResponse(status: 400, body: "This port requires https://.\n")))
    }

    /// Creates a route that forwards matching requests unchanged to one pool.
    package init(match: Match, pool: Int) {
        self.init(match: match, target: .pool(pool))
    }
}

extension Route.PathChange {
    /// The text that replaces a path, or a prefix of it.
    package var replacementText: String {
        switch self {
        case .whole(let text), .prefix(let text), .start(let text): text
        }
    }
}

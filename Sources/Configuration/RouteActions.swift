// What a route does with the requests that match it, beyond naming a pool.

package import Base

extension Route {
    /// Where requests of a route go.
    package enum Target: Sendable, Equatable {
        /// `pool`: its index in ``Configuration/pools``.
        case pool(Int)
        /// `pools`: one of several pools for each request; chosen at random without a `key`, and always the same for the same
        /// key.
        case split([Share], key: Pool.HashKey?)
        /// `pool` with a name in `${}`: the pool that the text names; the route matches only where there is such a pool.
        ///
        /// `pools`: The names of all pools, by their indices in ``Configuration/pools``.
        case named(String, pools: [String])
        indirect case redirect(Redirect)
        case respond(FixedAnswer)
    }

    /// An element of `pools`.
    package struct Share: Sendable, Equatable {
        /// Index of the pool in ``Configuration/pools``; nil where the share has a ``status``.
        package var pool: Int?
        /// The error, 400 to 599, with which the node answers the requests of this share.
        package var status: Int?
        /// Its part of the sum of all weights, 0 to 1,000,000; 0 takes nothing.
        ///
        /// Default 1.
        package var weight: Int
    }

    package enum PathChange: Sendable, Equatable {
        /// `path`: another path.
        case whole(String)
        /// `path_prefix`: what stands in the place of the prefix that the route matched; never ends in `/`, but for `/`.
        case prefix(String)
    }

    /// `query` of a rewrite or a redirect: another query.
    package enum QueryChange: Sendable, Equatable {
        /// A text: the whole query without its `?`; empty for none.
        case whole(String)
        /// `set` and `remove`: parameters that replace all of the same name, and those that go; the others stay as they were sent.
        case parameters(set: [Parameter], removed: [String])

        /// Texts that may have values of the request.
        package var texts: [String] {
            switch self {
            case .whole(let text): [text]
            case .parameters(let set, _): set.map(\.value)
            }
        }
    }

    /// A parameter of a query, without escapes.
    package struct Parameter: Sendable, Equatable {
        package var name: String
        package var value: String
    }

    /// The `rewrite` of a route: what the backend sees instead of what the client asked for.
    package struct Rewrite: Sendable, Equatable {
        package var path: PathChange?
        /// Nil keeps the client's.
        package var query: QueryChange?
        /// The Host field, with a port where one was given; nil keeps the client's.
        package var host: String?
    }

    /// The `redirect` of a route: the client is sent elsewhere, by an absolute URI.
    package struct Redirect: Sendable, Equatable {
        /// 301 (the default), 302, 303, 307 or 308.
        package var status = 301
        /// `http` or `https`; nil keeps the request's.
        package var scheme: String?
        /// A host without port; nil keeps the request's.
        package var host: String?
        /// A port; nil keeps the request's, but none where scheme or host change: it would be another server's.
        package var port: Int?
        package var path: PathChange?
        /// Whether the query is left out.
        package var stripsQuery = false
        /// Nil keeps the client's.
        package var query: QueryChange?
    }

    /// The `respond` of a route: an answer of the node's own.
    package struct FixedAnswer: Sendable, Equatable {
        /// 200 (the default) to 599.
        package var status = 200
        /// At most 64 KiB; empty by default.
        package var body = ""
        /// Further fields; `content-type` is `text/plain; charset=utf-8` for a body unless it is among them.
        package var headers: [HeaderLine] = []
    }

    /// A header field as it is written.
    package struct HeaderLine: Sendable, Equatable {
        package var name: String
        /// Visible ASCII and spaces within.
        package var value: String
    }

    /// `request_headers` and `response_headers`: first fields are removed, then set, then added.
    package struct HeaderChanges: Sendable, Equatable {
        /// Replace all fields with the same names.
        package var set: [HeaderLine] = []
        /// Are appended after the existing fields.
        package var add: [HeaderLine] = []
        /// Names in lower case.
        package var remove: [String] = []

        package var isEmpty: Bool { self.set.isEmpty && self.add.isEmpty && self.remove.isEmpty }
    }

    /// The `mirror` of a route: copies of requests go to another pool, whose answers nobody sees.
    package struct Mirror: Sendable, Equatable {
        /// Index of the pool in ``Configuration/pools``.
        package var pool: Int
        /// Share of the requests, 1 to 100.
        ///
        /// Default 100.
        package var percent: Int
        /// Bytes of a body at most; a request with a longer one is not copied.
        ///
        /// Default 64 KiB: copies are held in memory.
        package var bodySize: Int
    }

    /// The `timeouts` of a route, each in place of the pool's or the listener's; nil keeps that.
    package struct Timeouts: Sendable, Equatable {
        /// Replaces the pool's response timeout.
        @Boxed package var response: Duration?
        /// Replaces the pool's idle timeout.
        @Boxed package var idle: Duration?
        /// Replaces the listener's body timeout.
        @Boxed package var body: Duration?
        /// Replaces the pool's tunnel timeout.
        @Boxed package var tunnel: Duration?
    }

    /// The `limits` of a route, in place of the listener's.
    package struct Limits: Sendable, Equatable {
        /// Bytes of a body; nil keeps the listener's limit.
        package var bodySize: BodySize?
    }

    /// A limit on bodies.
    package enum BodySize: Sendable, Equatable {
        case unlimited
        /// At most so many bytes.
        case bytes(Int)
    }

    /// `match.body`: a condition on the request's body, which is held until it is whole.
    package struct Body: Sendable, Equatable {
        package var place: Place
        package var test: Test
        /// Bytes of the body at most; a longer one does not match.
        ///
        /// Default 64 KiB: it is held in memory until the route is known.
        package var limit: Int

        package enum Place: Sendable, Equatable {
            /// `json_pointer` (RFC 6901), as its unescaped tokens; empty for the whole document.
            case json(pointer: [String])
            /// `form_field`: of an `application/x-www-form-urlencoded` body.
            case form(name: String)
            /// The body as it is.
            case whole
        }

        /// How a value is compared.
        package enum Test: Sendable, Equatable {
            /// `equals` with text: a JSON string or a form field's value.
            case text(String)
            /// `equals` with a number, `true`, `false` or `null` without quotes, compared as it is written.
            case literal(String)
            /// `prefix` of a text.
            case prefix(String)
            /// `regex`: of a value the whole, of a body any part must match.
            case regex(String)
            /// `present`: whether there is a value of any kind.
            case present(Bool)
        }
    }

    /// A route that leads all requests to one pool and changes nothing.
    package init(ofAllTo pool: Int) {
        self.init(match: Match(), pool: pool)
    }

    /// A route that leads all requests to the same URL with `https`.
    package static var toTLS: Self {
        Self(match: Match(), target: .redirect(Redirect(status: 307, scheme: "https", host: "${host}:${port}")))
    }

    /// A route that tells all clients to speak TLS: for those that name no host, so that there is no URL to lead them to.
    package static var askingForTLS: Self {
        Self(match: Match(), target: .respond(FixedAnswer(status: 400, body: "This port speaks TLS: use https.\n")))
    }

    /// A route that leads to one pool and changes nothing.
    package init(match: Match, pool: Int) {
        self.init(match: match, target: .pool(pool))
    }
}

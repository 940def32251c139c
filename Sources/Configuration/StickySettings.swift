/// The `sticky` settings of a pool: cookie-based session affinity.
package struct StickySettings: Sendable, Equatable {
    package var kind: Kind
    /// File of the keys that cookies are signed with, made by `apus keygen`: the first signs, all are accepted.
    ///
    /// nil, the default: the cluster's key, or for a single node one that it makes in `node.state_directory`.
    package var keyFile: String?
    /// How long sticky clients stay with a backend that an operator drains; 0 to 24 h.
    ///
    /// Default 5 min, which lets active sessions continue for a while but bounds the drain.
    package var drainDeadline: Duration

    /// The cookie that identifies a client's backend.
    package enum Kind: Sendable, Equatable {
        /// A cookie set by Apus.
        case cookie(Cookie)
        /// The application's cookie of this name; Apus tags its value to identify the backend.
        case appCookie(String)
    }

    /// The settings of the cookie that Apus sets.
    package struct Cookie: Sendable, Equatable {
        /// The cookie name; defaults to `apus-POOL`, so that pools on one host use separate cookies.
        package var name: String
        /// The lifetime since the last request, 1 s to 1 year; nil, the default, makes a session cookie.
        package var ttl: Duration?
        /// Whether the cookie has the Secure attribute.
        ///
        /// Default `auto`: only if the client connected over TLS.
        package var secure: Secure
        /// The SameSite attribute; default `lax`, as in browsers.
        package var sameSite: SameSite
        /// The Path attribute; default `/`.
        package var path: String
        /// The Domain attribute, which may be a template; nil, the default, makes a host-only cookie.
        package var domain: String?
    }

    /// When a cookie is `Secure`.
    package enum Secure: String, Sendable, CaseIterable {
        /// Sets the Secure attribute only if the client connected over TLS.
        case auto
        case always = "true"
        case never = "false"
    }

    /// A cookie's `SameSite`.
    package enum SameSite: String, Sendable, CaseIterable {
        case lax, strict, none
    }
}

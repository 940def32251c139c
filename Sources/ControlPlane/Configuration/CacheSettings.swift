/// The `cache` settings of a listener or route.
///
/// `ttl` and the stale windows apply only where the backend's response gives no value.
package struct CacheSettings: Sendable, Hashable {
    /// Whether responses are cached; a route can disable its listener's cache.
    package var isEnabled: Bool = true
    /// The freshness lifetime by status.
    package var ttl: [Int: Duration] = [:]
    /// The upper limit of any freshness lifetime.
    package var maxTTL: Duration?
    /// How long an expired response may be served while it is being refreshed.
    package var staleWhileRevalidate: Duration?
    /// How long an expired response may be served while the backends fail.
    package var staleIfError: Duration?

    package init() {}

    /// Whether `ttl` may name a status.
    ///
    /// The excluded ones depend on a client's range, precondition, expectation or credentials, which other clients do not share.
    package static func allowsTTL(for status: Int) -> Bool {
        (200...599).contains(status) && ![206, 304, 401, 407, 412, 416, 417].contains(status)
    }
}

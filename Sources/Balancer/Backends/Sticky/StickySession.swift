import Balancing
import Base
package import HTTPWire

/// A request's sticky session and the result of routing it.
package struct StickySession {
    /// The outcome of sticky routing, as labelled in metrics; a remembered key counts as a cookie.
    package enum Result: UInt8, CaseIterable {
        /// The backend named by the cookie responded.
        case kept
        /// The request had no sticky cookie.
        case new
        /// The cookie was forged, corrupt, expired or issued for another pool.
        case invalid
        /// The cookie's backend is no longer in the pool.
        case removed
        /// The cookie's backend is down or ejected.
        case down
        /// The cookie's backend is past its drain deadline.
        case drained
        /// The cookie's backend is at its connection limit.
        case full
        /// The cookie's backend was tried and did not respond.
        case failed
        /// The key is new, and `sticky.table` has no room for it.
        case tableFull

        package var name: StaticString {
            switch self {
            case .kept: "kept"
            case .new: "new"
            case .invalid: "invalid"
            case .removed: "removed"
            case .down: "down"
            case .drained: "drained"
            case .full: "full"
            case .failed: "failed"
            case .tableFull: "table_full"
            }
        }
    }

    /// The time within which all nodes of a cluster learn of a new backend.
    package static var newBackendPropagationSeconds: UInt32 { 60 }

    /// The index of the backend named by a valid cookie.
    package var backendIndex: Int?
    /// The indices of the per-address backends that replaced the cookie's backend when it gained multiple addresses.
    package var perAddressBackendIndices: [Int] = []
    /// Whether another pool's cookie named the backend, so that a cookie of this pool takes precedence.
    var isFromSibling: Bool = false
    /// When Apus issued the cookie, in Unix seconds.
    var issuedAt: UInt32 = 0
    /// The last cookie that was examined on the request's connection, if its signature is valid.
    package var verifiedCookie: VerifiedStickyCookie?
    package var routingResult = Result.new
    /// The hash key that selects the same fallback backend on every node.
    ///
    /// Nil leaves the choice to the pool's algorithm.
    package var fallbackHashKey: UInt64?
    /// Whether the request has a sticky cookie, valid or not, that must be stripped.
    package var hasCookie = false
    /// Whether the request has the pool's `app_header`, whose tag must be stripped.
    package var hasHeader: Bool = false
    /// Whether the cookie should be reissued before it expires.
    package var needsRenewal = false
    /// Whether the cookie may name a new backend that other nodes already know but this node does not yet.
    ///
    /// If so, the cookie is not replaced when this node uses another backend.
    package var mayNameBackendNotYetKnown = false

    package init() {}

    /// Returns a hash that distinguishes sessions of one backend.
    ///
    /// Their cookies differ only by issue time, so the client address is included.
    package func sessionHash(of client: EffectiveClientInfo) -> UInt64 {
        let values = (client.address?.high ?? 0, client.address?.low ?? 0, UInt64(issuedAt))
        return withUnsafeBytes(of: values) { XXH64.hash($0) }
    }
}

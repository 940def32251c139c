import Balancing
import Base
package import HTTPWire

/// The session that a request's cookies name, and what became of it.
package struct StickySession {
    /// What became of a request in a pool with sticky cookies, as the metric names it.
    package enum Result: UInt8, CaseIterable {
        /// It came with a cookie and was answered by the backend that this names.
        case kept
        /// It came without a cookie.
        case new
        /// Its cookie was forged, damaged, too old, or another pool's.
        case invalid
        /// Its backend is not in the pool any more.
        case removed
        /// Its backend is down or ejected.
        case down
        /// Its backend has been drained for longer than the deadline.
        case drained
        /// Its backend is at its limit.
        case full
        /// Its backend was tried and did not answer.
        case failed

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
            }
        }
    }

    /// The index of the backend that a valid cookie names, in the list of its table.
    package var backend: Int?
    /// The indices of all backends of the entry that the cookie names instead: it is from before the entry had several addresses.
    package var entry: [Int] = []
    /// When the node's own cookie was written, in seconds since 1970.
    var issued: UInt32 = 0
    /// What became of the session so far.
    package var result = Result.new
    /// The key by which a substitute is chosen, the same on every node; nil where the pool's algorithm chooses.
    package var substituteKey: UInt64?
    /// Whether a cookie of the name came at all, so that it has to be taken out.
    package var hasCookie = false
    /// Whether the client should get its cookie anew, before it ends.
    package var isOld = false
    /// Whether the client keeps its cookie although another backend serves: other nodes know the one that it names.
    package var isKnownElsewhere = false

    /// Tells the sessions of one backend apart: their cookies differ by the second in which they were written alone, so the client's
    /// address counts, too.
    package func key(of client: RequestClient) -> UInt64 {
        let values = (client.address?.high ?? 0, client.address?.low ?? 0, UInt64(issued))
        return withUnsafeBytes(of: values) { XXH64.hash($0) }
    }
}

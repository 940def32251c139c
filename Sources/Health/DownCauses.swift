import Base

/// Why a backend is down, and since when; for reports.
///
/// There may be several causes at a time. A host name without an address is reported before what checks found, and that before an
/// ejection.
package struct DownCauses: Sendable, Equatable {
    package struct Cause: Sendable, Equatable {
        package var text: String
        /// When the backend went down, as a time since the same origin as all times here.
        package var since: Duration

        package init(text: String, since: Duration) {
            self.text = String(text.prefix(DownCauses.lengthMax))
            self.since = since
        }
    }

    /// The most characters of a cause, which may contain text from backends.
    private static let lengthMax = 200

    @Boxed private var host: Cause?
    @Boxed private var check: Cause?
    @Boxed private var ejection: Cause?

    /// A backend that is not down.
    package init() {}

    /// The cause to report; nil for a backend that is not down.
    package var first: Cause? { host ?? check ?? ejection }

    /// Sets whether the backend's host name has no address.
    package mutating func setLost(_ isLost: Bool, now: Duration) {
        host = isLost ? host ?? Cause(text: "its host name has no address", since: now) : nil
    }

    /// The backend went down by the checks of this node or other members.
    package mutating func wentDown(_ text: String, now: Duration) {
        check = Cause(text: text, since: now)
    }

    /// A further check failed, perhaps for another reason.
    package mutating func failedAgain(_ text: String) {
        check = check.map { Cause(text: text, since: $0.since) }
    }

    /// The backend is not down by its checks, or not any more.
    package mutating func cameUp() { check = nil }

    /// The backend was ejected because requests to it failed.
    package mutating func ejected(_ text: String, now: Duration) {
        ejection = Cause(text: text, since: now)
    }

    /// The backend's ejection is over.
    package mutating func returned() { ejection = nil }
}

/// A member's use of one limit according to its load reports, which other members relay if a link is down.
package struct ReportedUsage: Sendable {
    package let inFlight: Int
    /// Whether the member has run out of slots.
    package let isSaturated: Bool

    package init(inFlight: Int, isSaturated: Bool) {
        (self.inFlight, self.isSaturated) = (inFlight, isSaturated)
    }
}

import Base

/// The state of the exchange of ``ActiveReport``s with one other member.
struct ActivePeer: Sendable {
    /// How long requests must keep failing before a member counts as unreachable.
    static let timeout: Duration = .seconds(2)
    static let retryDelay: Duration = .milliseconds(100)

    var report: ActiveReport?
    var heardAt: Duration?
    /// Whether gossip has listed the member, whose first request can arrive earlier.
    var wasListed: Bool = false
    /// The sequence number of the latest local report that the member has received.
    var acknowledged: UInt64 = 0
    /// When the latest request began to which the member responded.
    var reachedAt: Duration?
    /// Until when the member may count this node's latest response as a vote.
    var holdsVoteUntil: Duration = .zero
    /// Whether a request is in flight.
    var isSending: Bool = false
    var completedAt: Duration = .zero
    /// When the first of the current run of failed requests ended.
    var failingSince: Duration?

    /// Returns how long a response counts for ``WitnessRule`` from its request, which is less than its sender waits for
    /// the requester in a switch.
    static func voteLifetime(interval: Duration) -> Duration { interval + Self.timeout - .milliseconds(500) }

    var isFailing: Bool { failingSince.map { completedAt - $0 >= Self.timeout } ?? false }

    func isQuiet(interval: Duration, now: Duration) -> Bool {
        heardAt.map { now - $0 > interval + Self.timeout } ?? true
    }

    func isRequestDue(sequence: UInt64, interval: Duration, now: Duration) -> Bool {
        guard !isSending else { return false }
        if failingSince != nil { return now - completedAt >= (isFailing ? interval : Self.retryDelay) }
        return acknowledged < sequence || now - completedAt >= interval
    }

    /// Returns the member's report for relaying, if this node reaches the member directly.
    func relayedReport(now: Duration) -> ActiveReport.Relayed? {
        guard !isFailing, let report, let heardAt else { return nil }
        let age: UInt32 = UInt32(clamping: Int((now - heardAt) / .milliseconds(1)))
        return ActiveReport.Relayed(bytes: BinaryPacker.encode(report), ageMilliseconds: age)
    }
}

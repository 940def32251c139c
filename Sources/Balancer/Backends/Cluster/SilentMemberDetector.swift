/// Detects members whose load reports have stopped, long before gossip declares them dead.
struct SilentMemberDetector {
    private struct Member {
        var lastReportAt: Duration
        /// The usual time between the member's reports, which is longer if they are relayed or often lost.
        var typicalReportInterval: Duration
        var countUpdateSequence: UInt64 = 0
    }

    private let gossipInterval: Duration
    private var membersByName: [String: Member] = [:]

    init(gossipInterval: Duration) { self.gossipInterval = gossipInterval }

    mutating func recordReport(fromMember name: String, at time: Duration) {
        var member: Member =
            self.membersByName[name] ?? Member(lastReportAt: time, typicalReportInterval: self.gossipInterval)
        let gap: Duration = time - member.lastReportAt
        // Ignore short gaps when estimating the report interval: they are between packets of the same load report.
        if gap > self.gossipInterval / 2 {
            member.typicalReportInterval +=
                (min(gap, member.typicalReportInterval * 3) - member.typicalReportInterval) / 8
        }
        member.lastReportAt = time
        self.membersByName[name] = member
    }

    /// Returns false if a member's in-flight count update arrived out of order, after a newer one.
    mutating func acceptInFlightUpdate(sequence: UInt64, fromMember name: String) -> Bool {
        guard sequence > self.membersByName[name]?.countUpdateSequence ?? .max else { return false }
        self.membersByName[name]?.countUpdateSequence = sequence
        return true
    }

    mutating func forgetMember(_ name: String) { self.membersByName[name] = nil }

    /// Returns the members that have missed two reports, whose requests no longer count for balancing.
    func silentMembers(at time: Duration) -> Set<String> {
        Set(
            self.membersByName.lazy.filter {
                time - $0.value.lastReportAt > max($0.value.typicalReportInterval, .milliseconds(100)) * 2.05
            }.map(\.key)
        )
    }

    /// Returns the members whose load reports stopped so long ago that their requests no longer count toward connection
    /// limits.
    func expiredMembers(at time: Duration) -> Set<String> {
        Set(
            self.membersByName.lazy.filter {
                time - $0.value.lastReportAt > max($0.value.typicalReportInterval * 4, .milliseconds(800))
            }
            .map(\.key)
        )
    }
}

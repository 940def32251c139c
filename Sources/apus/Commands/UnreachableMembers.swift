import Control
import Terminal

/// The members that an override cannot currently reach, according to the queried node.
struct UnreachableMembers: Equatable {
    /// An unreachable member, or a single entry that represents all unreachable seeds.
    struct Member: Equatable {
        /// The member's name, or nil for all the seeds that the node cannot find.
        var name: String?
        /// How long the member has been unreachable, if known.
        var unreachableSeconds: Double?
    }

    /// Seconds after which an unreachable member is presumed gone.
    ///
    /// Dead members are remembered for a day, and scripts must not fail for that long.
    static let presumedGoneSeconds = 600.0
    /// The largest cluster in which every member sends its load to every other several times a second.
    private static let maxFullMeshSize = 64
    /// Seconds to wait for a message from a member after a backend override.
    ///
    /// Failure detection identifies an unreachable member within this time.
    private static let silenceTimeoutSeconds = 10.0
    /// The maximum number of members named in one message.
    private static let maxListedMembers = 5

    /// Recently lost members, which may still be serving with stale state.
    private(set) var recentlyLost: [Member] = []
    /// Long-lost members, which have most likely stopped serving.
    private(set) var presumedGone: [Member] = []
    /// Members suspected to be unreachable, which failure detection confirms or clears within seconds.
    private(set) var suspected: [String] = []
    /// The reason the queried node is itself isolated, if it is.
    private(set) var isolationReason: String?

    /// No member is unreachable.
    static let empty = UnreachableMembers()

    private init() {}

    /// Determines which members an override does not reach.
    ///
    /// - Parameters:
    ///   - members: The queried node's member list.
    ///   - status: The queried node's status.
    ///   - seconds: The time since the override, to detect members that have been silent since. Nil skips that check.
    init(_ members: [MemberReport], _ status: StatusReport, since seconds: Double? = nil) {
        guard let cluster = status.cluster else { return }
        guard members.contains(where: \.isLocal) else {
            isolationReason =
                "\(status.name) is not a cluster member now: it is starting or has a name conflict (see its log)"
            return
        }
        for member in members {
            switch member.state {
            case .dead:
                // A member's last report precedes its being declared dead, so use the longer of the two durations.
                let one = Member(
                    name: member.name,
                    unreachableSeconds: [member.secondsSinceDeparture, member.ageSeconds].compactMap { $0 }.max()
                )
                // The time is unknown if the queried node started after the member died, or runs an older release.
                if let seconds = one.unreachableSeconds, seconds < Self.presumedGoneSeconds {
                    recentlyLost.append(one)
                } else {
                    presumedGone.append(one)
                }
            case .suspect: suspected.append(member.name)
            case .alive:
                if Self.isPossiblyUnreachable(member, of: members.count, since: seconds) {
                    suspected.append(member.name)
                }
            case .left: break
            }
        }
        // If all other members have left, there is no one to notify.
        guard cluster.isIsolated == true, members.count == 1 else { return }
        // The node has reached no other member since it started.
        let others = Member(name: nil, unreachableSeconds: status.uptimeSeconds)
        if status.uptimeSeconds < Self.presumedGoneSeconds {
            recentlyLost.append(others)
        } else {
            presumedGone.append(others)
        }
    }

    /// Whether a member still considered alive may have just been cut off.
    private static func isPossiblyUnreachable(_ member: MemberReport, of count: Int, since seconds: Double?) -> Bool {
        guard let seconds, seconds < silenceTimeoutSeconds, count <= maxFullMeshSize, !member.isLocal, !member.tcpOnly
        else {
            return false
        }
        return member.ageSeconds.map { $0 > seconds } ?? true
    }

    /// Warnings about members that an override did not reach, for commands run without `--wait`.
    var warnings: [String] {
        if let isolationReason { return ["\(isolationReason); no other node was notified"] }
        var lines: [String] = []
        if !recentlyLost.isEmpty {
            lines.append("not notified: \(Self.describe(recentlyLost)). \(Self.remedy(recentlyLost))")
        }
        if !suspected.isEmpty {
            let names = suspected.prefix(Self.maxListedMembers).joined(separator: ", ")
            lines.append("possibly not notified: \(names). No recent response; check apus members")
        }
        return lines + presumedGoneWarnings
    }

    /// The warning about members that are presumed gone.
    var presumedGoneWarnings: [String] {
        presumedGone.isEmpty
            ? [] : ["not notified, presumed gone: \(Self.describe(presumedGone)). \(Self.remedy(presumedGone))"]
    }

    /// The reason a drain cannot be confirmed cluster-wide, if any.
    var drainFailureReason: String? {
        if let isolationReason { return "\(isolationReason); no other node could be reached" }
        guard !recentlyLost.isEmpty else { return nil }
        return
            "could not reach \(Self.describe(recentlyLost)), which may still be sending requests. \(Self.remedy(recentlyLost))"
    }

    private static func describe(_ members: [Member]) -> String {
        let shown = members.prefix(maxListedMembers).map { member in
            let time =
                member.unreachableSeconds.map { ", unreachable for \(ReportFormatter.formatDuration(seconds: $0))" }
                ?? ""
            return (member.name ?? "the other members in cluster.join") + time
        }
        let more = members.count > maxListedMembers ? ["and \(members.count - maxListedMembers) more"] : []
        return (shown + more).joined(separator: "; ")
    }

    private static func remedy(_ members: [Member]) -> String {
        guard let name = members.first?.name else { return "They will sync once one of them responds" }
        return members.count == 1
            ? "It will sync when it returns; if it is gone for good: apus members forget \(name)"
            : "They will sync when they return; for each that is gone for good: apus members forget NAME"
    }
}

extension AdminOption {
    /// Queries the node for the members that an override made `time` ago has not reached.
    func unreachableMembers(since time: Duration) throws -> UnreachableMembers {
        try withClient { UnreachableMembers(try $0.members(), try $0.status(), since: time / .seconds(1)) }
    }

    /// Warns on stderr about members that the latest override has not reached, without failing the command.
    func warnOfUnreachableMembers() {
        guard let client = try? client(), let members = try? client.members(), let status = try? client.status() else {
            return
        }
        for line in UnreachableMembers(members, status).warnings { Console.printError("apus: \(line)") }
    }
}

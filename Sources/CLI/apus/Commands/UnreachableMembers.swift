import Control
import Gossip
import Terminal

/// The cluster members that a backend override, such as a drain, cannot currently reach, according to the queried node.
struct UnreachableMembers: Equatable {
    /// An unreachable cluster member, or a placeholder for the rest of the cluster if the node has never reached a seed node.
    struct Member: Equatable {
        /// The member's name, or nil if this entry stands for all the seed nodes that the queried node cannot reach.
        var name: String?
        /// How long the member has been unreachable, if known.
        var unreachableSeconds: Double?

        var displayName: String { name ?? "the other members in cluster.join" }
    }

    /// The maximum cluster size at which all members exchange load reports several times a second.
    ///
    /// In larger clusters, a short silence does not suggest that a member is unreachable.
    private static let maxFullMeshSize = 64
    /// For how many seconds after a drain or weight change a member that has been silent since counts as possibly unreachable.
    ///
    /// After that time, gossip failure detection has identified any unreachable member.
    private static let silenceTimeoutSeconds = 10.0
    /// The maximum number of members named in one message.
    private static let maxListedMembers = 5

    /// Recently lost members, which may still be serving with stale state.
    private(set) var recentlyLost: [Member] = []
    /// Members that have been unreachable for so long that they have most likely stopped serving.
    private(set) var presumedGone: [Member] = []
    /// Members suspected to be unreachable, which failure detection confirms or clears within seconds.
    private(set) var suspectedMemberNames: [String] = []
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
        let liveCount: Int = members.count { $0.presence == .live }
        for member in members {
            let entry: Member = Member(name: member.name, unreachableSeconds: member.unreachableSeconds)
            switch member.presence {
            case .live:
                if member.state == .suspect
                    || Self.isPossiblyUnreachable(member, clusterSize: liveCount, secondsSinceOverride: seconds)
                {
                    suspectedMemberNames.append(member.name)
                }
            case .lost: recentlyLost.append(entry)
            case .gone: presumedGone.append(entry)
            case .left: break
            }
        }
        // Report unreachable seed nodes only if the node knows no other member. Members that left gracefully are still
        // listed, and need no notification.
        guard cluster.isCutOffFromRemoteSeeds == true, members.count(where: { !$0.isUnlisted }) == 1 else { return }
        // The node has reached no other member since it started.
        let others = Member(name: nil, unreachableSeconds: status.uptimeSeconds)
        if status.uptimeSeconds < MemberPresence.lostPeriod / .seconds(1) {
            recentlyLost.append(others)
        } else {
            presumedGone.append(others)
        }
    }

    /// Whether a member that gossip still considers alive may have just become unreachable.
    private static func isPossiblyUnreachable(
        _ member: MemberReport,
        clusterSize: Int,
        secondsSinceOverride seconds: Double?
    ) -> Bool {
        guard let seconds, seconds < silenceTimeoutSeconds, clusterSize <= maxFullMeshSize, !member.isLocal,
            !member.isReachableOnlyOverTCP
        else {
            return false
        }
        return member.secondsSinceLastReport.map { $0 > seconds } ?? true
    }

    /// Warnings about members that an override did not reach, for commands run without `--wait`.
    var warnings: [String] {
        if let isolationReason { return ["\(isolationReason); no other node was notified"] }
        var lines: [String] = []
        if !recentlyLost.isEmpty {
            lines.append("not notified: \(Self.describe(recentlyLost)). \(Self.recoveryAdvice(for: recentlyLost))")
        }
        if !suspectedMemberNames.isEmpty {
            let names = suspectedMemberNames.prefix(Self.maxListedMembers).joined(separator: ", ")
            lines.append("possibly not notified: \(names). No recent response; check apus members")
        }
        return lines + presumedGoneWarnings
    }

    /// The warning that lists members which were not notified and are presumed to be permanently down.
    var presumedGoneWarnings: [String] { Self.presumedGoneWarnings(for: presumedGone) }

    static func presumedGoneWarnings(for members: [Member]) -> [String] {
        members.isEmpty ? [] : ["not notified, presumed gone: \(describe(members)). \(recoveryAdvice(for: members))"]
    }

    /// The reason a drain cannot be confirmed cluster-wide, if any.
    var drainFailureReason: String? {
        if let isolationReason { return "\(isolationReason); no other node could be reached" }
        guard !recentlyLost.isEmpty else { return nil }
        return
            "could not reach \(Self.describe(recentlyLost)), which may still be sending requests. \(Self.recoveryAdvice(for: recentlyLost))"
    }

    private static func describe(_ members: [Member]) -> String {
        let shown = members.prefix(maxListedMembers).map { member in
            let time =
                member.unreachableSeconds.map { ", unreachable for \(ReportFormatter.formatDuration(seconds: $0))" }
                ?? ""
            return member.displayName + time
        }
        let more = members.count > maxListedMembers ? ["and \(members.count - maxListedMembers) more"] : []
        return (shown + more).joined(separator: "; ")
    }

    static func recoveryAdvice(for members: [Member]) -> String {
        guard let name = members.first?.name else { return "They will sync once one of them responds" }
        return members.count == 1
            ? "It will sync when it returns; if it is gone for good: apus members forget \(name)"
            : "They will sync when they return; for each that is gone for good: apus members forget NAME"
    }
}

extension AdminAddressOption {
    /// Queries the node for the members that have not received a backend override set `timeSinceOverride` ago.
    func unreachableMembers(timeSinceOverride: Duration) throws -> UnreachableMembers {
        try withClient { UnreachableMembers(try $0.members(), try $0.status(), since: timeSinceOverride / .seconds(1)) }
    }

    /// Warns on stderr about members that the latest override has not reached, without failing the command.
    func warnOfUnreachableMembers() {
        guard let client = try? client(), let members = try? client.members(), let status = try? client.status() else {
            return
        }
        for line in UnreachableMembers(members, status).warnings { Console.printError("apus: \(line)") }
    }
}

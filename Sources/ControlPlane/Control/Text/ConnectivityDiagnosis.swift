/// Suggests likely causes, such as a closed port, for failed connectivity checks between cluster members.
///
/// Failures that point to one member share a line. Other failures are explained for each pair of members.
struct ConnectivityDiagnosis {
    private let membersByName: [String: ConnectivityReport.Member]
    /// The members that reported their connectivity.
    private let respondingMembers: [String]
    private let failedPaths: [ConnectivityReport.FailedNetworkPath]

    init(_ report: ConnectivityReport) {
        membersByName = Dictionary(report.members.map { ($0.name, $0) }) { first, _ in first }
        respondingMembers = report.members.filter { $0.responseStatus == .responded }.map(\.name)
        failedPaths = report.failedPaths
    }

    var hintLines: [String] {
        let unreachableMembers = membersByName.values.filter {
            !$0.isAlive && isUnreachable($0.name, \.isUDPReachable) && isUnreachable($0.name, \.isTCPReachable)
        }
        .map(\.name).sorted()
        let known = Set(unreachableMembers)
        return unreachableMembers.map(deadMemberHint)
            + failureHints(transport: "UDP", \.isUDPReachable, excluding: known)
            + failureHints(transport: "TCP", \.isTCPReachable, excluding: known)
            + timedOutCheckHints(excluding: known)
    }

    private func failureHints(
        transport: String,
        _ isReachable: KeyPath<ConnectivityReport.FailedNetworkPath, Bool?>,
        excluding unreachableMembers: Set<String>
    )
        -> [String]
    {
        var rest = failedPaths.filter { $0[keyPath: isReachable] == false && !unreachableMembers.contains($0.to) }
        var lines: [String] = []
        // Blame a member only if at least two others cannot reach it. With a single failed path, either end could be at fault.
        let others = membersByName.keys.filter { !unreachableMembers.contains($0) }.sorted()
        for name in others where respondingMembers.count(where: { $0 != name }) > 1 && isUnreachable(name, isReachable)
        {
            // If inbound UDP to the member is blocked, it gets no replies to its own probes either, so do not report
            // those failures separately.
            rest.removeAll { $0.to == name || $0.from == name && transport == "UDP" }
            lines.append(
                "no member reaches \(name) over \(transport): is its port open for \(transport) at \(address(ofMember: name)), and is that"
                    + " its address (cluster.advertise)?"
            )
        }
        for name in respondingMembers {
            let others = rest.filter { $0.from == name }
            guard others.count > 1, others.count == membersByName.count - 1 - unreachableMembers.count else { continue }
            rest.removeAll { $0.from == name }
            lines.append(
                "\(name) reaches no member over \(transport): does its host's firewall block outbound traffic?"
            )
        }
        for path in rest.prefix(Self.maxExplainedNetworkPaths) {
            lines.append(
                "\(path.from) does not reach \(path.to) over \(transport): does a firewall block traffic to"
                    + " \(address(ofMember: path.to))?"
            )
        }
        return lines
    }

    /// The maximum number of failed member-to-member network paths that are explained individually.
    private static let maxExplainedNetworkPaths = 10

    /// Whether no responding member can reach this member.
    private func isUnreachable(
        _ memberName: String,
        _ isReachable: KeyPath<ConnectivityReport.FailedNetworkPath, Bool?>
    ) -> Bool {
        let from = Set(failedPaths.filter { $0.to == memberName && $0[keyPath: isReachable] == false }.map(\.from))
        let others = respondingMembers.filter { $0 != memberName }
        return !others.isEmpty && others.allSatisfy(from.contains)
    }

    private func timedOutCheckHints(excluding unreachableMembers: Set<String>) -> [String] {
        let isUnknown = failedPaths.contains {
            ($0.isUDPReachable == nil || $0.isTCPReachable == nil) && !unreachableMembers.contains($0.to)
        }
        return isUnknown ? ["checks marked unknown timed out: run them again after fixing the other failures"] : []
    }

    private func deadMemberHint(memberName: String) -> String {
        "no member reaches \(memberName), which is dead: is it running at \(address(ofMember: memberName))? To remove it permanently:"
            + " apus members forget \(memberName)"
    }

    private func address(ofMember name: String) -> String { membersByName[name]?.address ?? "" }
}

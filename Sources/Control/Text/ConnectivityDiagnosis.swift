/// Suggests causes of connectivity failures, with one line per member at fault and per remaining failed path.
struct ConnectivityDiagnosis {
    private let members: [String: ConnectivityReport.Member]
    /// The members that reported their connectivity.
    private let respondingMembers: [String]
    private let failedPaths: [ConnectivityReport.FailedPath]

    init(_ report: ConnectivityReport) {
        members = Dictionary(report.members.map { ($0.name, $0) }) { first, _ in first }
        respondingMembers = report.members.filter { $0.response == .responded }.map(\.name)
        failedPaths = report.failedPaths
    }

    var lines: [String] {
        let lost = members.values.filter {
            !$0.isAlive && isUnreachable($0.name, \.udp) && isUnreachable($0.name, \.tcp)
        }
        .map(\.name).sorted()
        let known = Set(lost)
        return lost.map(deadMemberHint) + lines("UDP", \.udp, without: known) + lines("TCP", \.tcp, without: known)
            + unknownPathHints(without: known)
    }

    private func lines(
        _ transport: String,
        _ passes: KeyPath<ConnectivityReport.FailedPath, Bool?>,
        without lost: Set<String>
    )
        -> [String]
    {
        var rest = failedPaths.filter { $0[keyPath: passes] == false && !lost.contains($0.to) }
        var lines: [String] = []
        // With only two members, either end could be at fault.
        let others = members.keys.filter { !lost.contains($0) }.sorted()
        for name in others where respondingMembers.count(where: { $0 != name }) > 1 && isUnreachable(name, passes) {
            // Replies to the member's UDP packets cannot reach it either, so its outbound failures have the same cause.
            rest.removeAll { $0.to == name || $0.from == name && transport == "UDP" }
            lines.append(
                "no member reaches \(name) over \(transport): is its port open for \(transport) at \(address(name)), and is that"
                    + " its address (cluster.advertise)?"
            )
        }
        for name in respondingMembers {
            let others = rest.filter { $0.from == name }
            guard others.count > 1, others.count == members.count - 1 - lost.count else { continue }
            rest.removeAll { $0.from == name }
            lines.append(
                "\(name) reaches no member over \(transport): does its host's firewall block outbound traffic?"
            )
        }
        for path in rest.prefix(Self.maxExplainedPaths) {
            lines.append(
                "\(path.from) does not reach \(path.to) over \(transport): does a firewall block traffic to"
                    + " \(address(path.to))?"
            )
        }
        return lines
    }

    /// The maximum number of failed paths that are explained individually.
    private static let maxExplainedPaths = 10

    /// Whether no responding member can reach this member.
    private func isUnreachable(_ name: String, _ passes: KeyPath<ConnectivityReport.FailedPath, Bool?>) -> Bool {
        let from = Set(failedPaths.filter { $0.to == name && $0[keyPath: passes] == false }.map(\.from))
        let others = respondingMembers.filter { $0 != name }
        return !others.isEmpty && others.allSatisfy(from.contains)
    }

    private func unknownPathHints(without lost: Set<String>) -> [String] {
        let isUnknown = failedPaths.contains { ($0.udp == nil || $0.tcp == nil) && !lost.contains($0.to) }
        return isUnknown ? ["paths marked unknown timed out: check again after fixing the others"] : []
    }

    private func deadMemberHint(_ name: String) -> String {
        "no member reaches \(name), which is dead: is it running at \(address(name))? To remove it permanently:"
            + " apus members forget \(name)"
    }

    private func address(_ name: String) -> String { members[name]?.address ?? "" }
}

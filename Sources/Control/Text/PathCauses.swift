/// Suggests causes of connectivity failures, with one line per member at fault and per remaining failed path.
struct ConnectivityDiagnosis {
    private let members: [String: ConnectivityReport.Member]
    /// The members that reported their connectivity.
    private let tellers: [String]
    private let faults: [ConnectivityReport.FailedPath]

    init(_ report: ConnectivityReport) {
        members = Dictionary(report.members.map { ($0.name, $0) }) { first, _ in first }
        tellers = report.members.filter { $0.answer == .told }.map(\.name)
        faults = report.faults
    }

    var lines: [String] {
        let lost = members.values.filter { !$0.living && isUnreached($0.name, \.udp) && isUnreached($0.name, \.tcp) }
            .map(\.name).sorted()
        let known = Set(lost)
        return lost.map(textOfLost) + lines("UDP", \.udp, without: known) + lines("TCP", \.tcp, without: known)
            + linesOfUnknown(without: known)
    }

    private func lines(_ transport: String, _ passes: KeyPath<ConnectivityReport.FailedPath, Bool?>, without lost: Set<String>)
        -> [String]
    {
        var rest = faults.filter { $0[keyPath: passes] == false && !lost.contains($0.to) }
        var lines: [String] = []
        // With only two members, either end could be at fault.
        let others = members.keys.filter { !lost.contains($0) }.sorted()
        for name in others where tellers.count(where: { $0 != name }) > 1 && isUnreached(name, passes) {
            // Replies to the member's UDP packets cannot reach it either, so its outbound failures have the same cause.
            rest.removeAll { $0.to == name || $0.from == name && transport == "UDP" }
            lines.append(
                "no member reaches \(name) over \(transport): is its port open for \(transport) at \(address(name)), and is that"
                    + " its address (cluster.advertise)?"
            )
        }
        for name in tellers {
            let others = rest.filter { $0.from == name }
            guard others.count > 1, others.count == members.count - 1 - lost.count else { continue }
            rest.removeAll { $0.from == name }
            lines.append(
                "\(name) reaches no member over \(transport): does its host's firewall block outbound traffic?"
            )
        }
        for fault in rest.prefix(Self.waysMax) {
            lines.append(
                "\(fault.from) does not reach \(fault.to) over \(transport): does a firewall block traffic to"
                    + " \(address(fault.to))?"
            )
        }
        return lines
    }

    /// The maximum number of failed paths that are explained individually.
    private static let waysMax = 10

    /// Whether no responding member can reach this member.
    private func isUnreached(_ name: String, _ passes: KeyPath<ConnectivityReport.FailedPath, Bool?>) -> Bool {
        let from = Set(faults.filter { $0.to == name && $0[keyPath: passes] == false }.map(\.from))
        let others = tellers.filter { $0 != name }
        return !others.isEmpty && others.allSatisfy(from.contains)
    }

    private func linesOfUnknown(without lost: Set<String>) -> [String] {
        let isUnknown = faults.contains { ($0.udp == nil || $0.tcp == nil) && !lost.contains($0.to) }
        return isUnknown ? ["paths marked unknown timed out: check again after fixing the others"] : []
    }

    private func textOfLost(_ name: String) -> String {
        "no member reaches \(name), which is dead: is it running at \(address(name))? To remove it permanently:"
            + " apus members forget \(name)"
    }

    private func address(_ name: String) -> String { members[name]?.address ?? "" }
}

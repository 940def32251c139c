extension ReportFormatter {
    /// The maximum number of failed paths to list.
    ///
    /// One firewall can cause thousands in a large cluster.
    private static let maxListedPaths = 40

    /// The lines of `apus members --check`: a table of failed paths, followed by likely causes.
    package static func connectivity(_ report: ConnectivityReport) -> [String] {
        let others = report.members.compactMap(explanation)
        guard !report.failedPaths.isEmpty else {
            if report.members.count < 2 { return ["no other member is known: there is nothing to check"] }
            return [
                others.isEmpty
                    ? "UDP and TCP pass both ways between all \(report.members.count) members"
                    : "UDP and TCP pass on the \(report.passingPathCount) paths that members reported"
            ] + others
        }
        var table = TextTable([("FROM", .left), ("TO", .left), ("UDP", .left), ("TCP", .left)])
        for path in report.failedPaths.prefix(maxListedPaths) {
            table.add([path.from, path.to, statusLabel(path.udp), statusLabel(path.tcp)])
        }
        let left = report.failedPaths.count - maxListedPaths
        let more = left > 0 ? ["... and \(left) more"] : []
        return table.lines + more + [""] + ConnectivityDiagnosis(report).lines + others
    }

    private static func statusLabel(_ passes: Bool?) -> String { passes.map { $0 ? "passes" : "blocked" } ?? "unknown" }

    /// Explains why a member did not report its connectivity.
    ///
    /// Returns nil if it did, or if it is dead.
    private static func explanation(of member: ConnectivityReport.Member) -> String? {
        switch member.response {
        case .outdated: "\(member.name) runs an earlier release, which does not support this check"
        case .unresponsive where member.isAlive:
            "\(member.name) did not respond: run apus members --check on that node"
        case .unresponsive, .responded: nil
        }
    }
}

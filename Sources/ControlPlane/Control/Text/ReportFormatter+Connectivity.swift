extension ReportFormatter {
    /// The maximum number of failed member-to-member network paths to list.
    ///
    /// One firewall can cause thousands in a large cluster.
    private static let maxListedFailedNetworkPaths = 40

    /// The lines of `apus members --check`: a table of failed paths, followed by likely causes.
    package static func connectivity(_ report: ConnectivityReport) -> [String] {
        let others = report.members.compactMap(missingResponseReason)
        guard !report.failedPaths.isEmpty else {
            if report.members.count < 2 { return ["no other member is known: there is nothing to check"] }
            return [
                others.isEmpty
                    ? "UDP and TCP work in both directions between all \(report.members.count) members"
                    : "UDP and TCP work on the \(report.passingPathCount) member-to-member paths that were checked"
            ] + others
        }
        var table = TextTable([("FROM", .left), ("TO", .left), ("UDP", .left), ("TCP", .left)])
        for path in report.failedPaths.prefix(maxListedFailedNetworkPaths) {
            table.add([
                path.from, path.to, statusLabel(isReachable: path.isUDPReachable),
                statusLabel(isReachable: path.isTCPReachable),
            ])
        }
        let left = report.failedPaths.count - maxListedFailedNetworkPaths
        let more = left > 0 ? ["... and \(left) more"] : []
        return table.lines + more + [""] + ConnectivityDiagnosis(report).hintLines + others
    }

    private static func statusLabel(isReachable: Bool?) -> String {
        isReachable.map { $0 ? "passes" : "blocked" } ?? "unknown"
    }

    /// Explains why a member did not report its connectivity.
    ///
    /// Returns nil if it did, or if it is dead.
    private static func missingResponseReason(of member: ConnectivityReport.Member) -> String? {
        switch member.responseStatus {
        case .unresponsive where member.isAlive:
            "\(member.name) did not respond: run 'apus members --check' on that node"
        case .unresponsive, .responded: nil
        }
    }
}

import Base
import Statistics

/// Formats reports as text and tables for the terminal.
package enum ReportFormatter {
    /// Formats the output of `apus status`.
    package static func status(_ report: StatusReport, members: [MemberReport] = []) -> [String] {
        var summary = TextTable([("Node", .left), (report.name, .left)])
        if let instance = report.instanceNumber { summary.add(["Instance", "\(instance)"]) }
        summary.add(["Version", report.version])
        summary.add(["Ready", report.ready ? "yes" : "no"])
        summary.add(["Draining", drainLabel(of: report)])
        if report.host?.drained == true { summary.add(["Host", "drained; to undo, run 'apus node undrain --host'"]) }
        summary.add(["Uptime", formatDuration(seconds: report.uptimeSeconds)])
        summary.add(["In flight", "\(report.inFlight)"])
        summary.add(["Members", "\(report.memberCount)"])
        for (label, state) in [("Suspect", MemberReport.State.suspect), ("Dead", .dead)] {
            let names = members.filter { $0.state == state }.map(\.name)
            guard !names.isEmpty else { continue }
            let rest = names.count > 5 ? " and \(names.count - 5) more" : ""
            summary.add([label, "\(names.prefix(5).joined(separator: ", "))\(rest); see apus members"])
        }
        if let cluster = report.cluster { summary.add(["Cluster", clusterSummary(cluster)]) }
        for seed in report.cluster?.missingSeeds ?? [] { summary.add(["Missing", "\(seed.name) \(seed.message)"]) }
        for member in report.cluster?.partlyUnreachableMembers ?? [] {
            summary.add(["Blocked", "\(member.name) \(member.message)"])
        }
        for listener in report.listeners {
            summary.add(["Listener", "\(listener.name) on \(listener.address)"])
        }
        for (pool, active) in (report.activeBackends ?? [:]).sorted(by: { $0.key < $1.key }) {
            for line in active.lines { summary.add(["Active", "\(pool): \(line)"]) }
        }
        var checks = TextTable([("CHECK", .left), ("OK", .left), ("DETAIL", .left)])
        // Omit the "draining" readiness check: the summary already shows it, and a passing row would suggest that the
        // node is draining.
        for (name, check) in report.readinessChecks.sorted(by: { $0.key < $1.key }) where name != "draining" {
            checks.add([name, check.ok ? "yes" : "no", check.detail])
        }
        return summary.lines + [""] + checks.lines
    }

    private static func drainLabel(of report: StatusReport) -> String {
        guard report.draining else { return "no" }
        guard let check = report.readinessChecks["draining"], !check.ok, check.detail != "draining" else {
            return "yes"
        }
        return "yes, \(check.detail)"
    }

    /// Formats the output of `apus members`.
    package static func members(_ members: [MemberReport]) -> [String] {
        var table = TextTable([
            ("MEMBER", .left), ("STATE", .left), ("READY", .left), ("ADDRESS", .left), ("HOST", .left), ("ZONE", .left),
            ("VERSION", .left), ("IN FLIGHT", .right), ("AGE", .right), ("PROTOCOL", .right), ("CONFIG", .left),
        ])
        for member in members {
            table.add([
                nameLabel(of: member), stateLabel(of: member), readinessLabel(of: member),
                member.isUnlisted ? "-" : member.address, member.host, member.zone ?? "-",
                member.isUnlisted ? "-" : member.version, "\(member.inFlight)", lastReportAge(of: member),
                member.gossipProtocolVersion.map { "\($0)" } ?? "-", configurationLabel(of: member),
            ])
        }
        return table.lines
    }

    /// A member's name, with an asterisk for the queried node.
    package static func nameLabel(of member: MemberReport) -> String {
        member.isLocal ? "\(member.name) *" : member.name
    }

    /// A member's state, with a note if it is reachable only over TCP.
    package static func stateLabel(of member: MemberReport) -> String {
        member.isReachableOnlyOverTCP ? "\(member.state.rawValue) (TCP only)" : member.state.rawValue
    }

    /// Returns a one-word label for a member's readiness.
    package static func readinessLabel(of member: MemberReport) -> String {
        guard member.state == .alive || member.state == .suspect else { return "no" }
        return member.draining ? "draining" : member.ready ? "yes" : "no"
    }

    /// The time since a member's last report, in tenths of a second if below 10 s.
    package static func lastReportAge(of member: MemberReport) -> String {
        guard let age = member.secondsSinceLastReport, age.isFinite else { return "-" }
        guard age < 10 else { return formatDuration(seconds: age) }
        let tenths = Int(max(0, age) * 10)
        return "\(tenths / 10).\(tenths % 10)s"
    }

    package static func clusterSummary(_ cluster: ClusterStatus) -> String {
        let seal = cluster.isEncryptionDisabled ? "insecure" : "key \(cluster.keyID ?? "-")"
        let state =
            cluster.hasNoLivePeers == true
            ? "alone: no other member responds" : cluster.hasJoined ? "joined" : "not joined"
        return "\(cluster.name), \(seal), \(state)"
    }

    /// A time in its two largest units, such as `3d 4h` or `12s`.
    package static func formatDuration(seconds: Double) -> String {
        guard seconds.isFinite, seconds >= 1 else { return "0s" }
        let total = Int(min(seconds, 1e12))
        let units = [(total / 86_400, "d"), (total / 3_600 % 24, "h"), (total / 60 % 60, "m"), (total % 60, "s")]
        return units.drop { $0.0 == 0 }.prefix(2).map { "\($0.0)\($0.1)" }.joined(separator: " ")
    }
}

import Base
package import Statistics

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
            summary.add(["Active", "\(pool): \(active.summary)"])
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

    /// The lines of `apus pools`, followed by the errors of configuration sources other than the main file.
    package static func pools(_ pools: [PoolReport], sourceErrors: [ConfigurationSourceDiagnostic] = [])
        -> [String]
    {
        let isAnyDown = pools.contains { $0.backends.contains { $0.downStatus != nil } }
        let isAnyDegraded: Bool = pools.contains { $0.backends.contains { degradation(of: $0) != nil } }
        var table = TextTable(
            [
                ("POOL", .left), ("BACKEND", .left), ("ADDRESS", .left), ("STATE", .left), ("WEIGHT", .right),
                ("IN FLIGHT", .right), ("IN CLUSTER", .right), ("REQUESTS", .right), ("FAILURES", .right),
            ] + (isAnyDown ? [("DOWN BECAUSE", .left)] : []) + (isAnyDegraded ? [("DEGRADED", .left)] : [])
        )
        for pool in pools {
            for backend in pool.backends {
                let notes: [String] =
                    (isAnyDown ? [downReason(of: backend) ?? ""] : []) + [degradation(of: backend) ?? ""]
                table.add(
                    [
                        pool.name, backend.name, addressLabel(of: backend, pool), backend.state.rawValue,
                        weightLabel(of: backend),
                        "\(backend.inFlight.local)", "\(backend.inFlight.cluster)", "\(backend.counts.requests)",
                        "\(backend.counts.failures)",
                    ] + notes
                )
            }
        }
        return table.lines + selfDrainLines(pools) + activeLines(pools) + zoneLines(pools)
            + maxConnectionsModeLines(pools)
            + backendSourceLines(pools)
            + sourceErrorLines(sourceErrors)
    }

    private static func selfDrainLines(_ pools: [PoolReport]) -> [String] {
        let rows: [[String]] = pools.flatMap { pool in
            pool.backends.compactMap { backend in backend.drainReason.map { [pool.name, backend.name, $0] } }
        }
        var table: TextTable = TextTable([("POOL", .left), ("BACKEND", .left), ("DRAINS ITSELF BECAUSE", .left)])
        for row in rows { table.add(row) }
        return rows.isEmpty ? [] : [""] + table.lines
    }

    private static func activeLines(_ pools: [PoolReport]) -> [String] {
        var table: TextTable = TextTable([("POOL", .left), ("ACTIVE BACKEND", .left)])
        for pool in pools { if let active = pool.active { table.add([pool.name, active.summary]) } }
        return pools.contains { $0.active != nil } ? [""] + table.lines : []
    }

    private static func zoneLines(_ pools: [PoolReport]) -> [String] {
        var table: TextTable = TextTable([
            ("POOL", .left), ("ZONE", .left), ("ROUND TRIP", .right), ("SHARE", .right), ("SPILLS BECAUSE", .left),
        ])
        for pool in pools {
            for zone in pool.zones ?? [] {
                let distance: String = zone.roundTripSeconds.map { "\(($0 * 10_000).rounded() / 10) ms" } ?? "-"
                let share: String = "\(UInt32(clamping: (zone.share * 100).rounded()))%"
                table.add([pool.name, zone.name.isEmpty ? "-" : zone.name, distance, share, zone.spillReason ?? "-"])
            }
        }
        return pools.contains { $0.zones != nil } ? [""] + table.lines : []
    }

    /// Formats a table of whether each pool's cluster-wide `max_connections` is enforced exactly or approximately, and why.
    private static func maxConnectionsModeLines(_ pools: [PoolReport]) -> [String] {
        let rows: [[String]] = pools.compactMap { pool in
            pool.connectionLimitMode.map { [pool.name, $0, pool.approximateLimitReason ?? "-"] }
        }
        var table = TextTable([("POOL", .left), ("MAX_CONNECTIONS", .left), ("REASON", .left)])
        for row in rows { table.add(row) }
        return rows.isEmpty ? [] : [""] + table.lines
    }

    /// Describes the reduced weight and the failures of a backend that is up; nil if it has neither.
    private static func degradation(of backend: BackendReport) -> String? {
        let weight: String? = backend.weightReason.map { "effective weight \(backend.effectiveWeight) (\($0))" }
        let parts: [String] = [weight, backend.recentFailures?.summary ?? backend.failing].compactMap(\.self)
        return backend.state != .up || parts.isEmpty ? nil : parts.joined(separator: "; ")
    }

    /// Why a backend is down, and for how long; nil when it is not.
    package static func downReason(of backend: BackendReport) -> String? {
        backend.downStatus.map {
            "\(backend.isStandby ? "standby: " : "")\($0.reason), for \(formatDuration(seconds: $0.elapsedSeconds))"
        }
    }

    /// Formats a backend's address, with a note if connections to it use TLS.
    private static func addressLabel(of backend: BackendReport, _ pool: PoolReport) -> String {
        switch pool.tlsVerification {
        case nil: backend.address
        case "verified": "\(backend.address) (TLS)"
        case let kind?: "\(backend.address) (TLS, \(kind))"
        }
    }

    /// Formats the output of `apus members`.
    package static func members(_ members: [MemberReport]) -> [String] {
        var table = TextTable([
            ("MEMBER", .left), ("STATE", .left), ("READY", .left), ("ADDRESS", .left), ("HOST", .left), ("ZONE", .left),
            ("VERSION", .left), ("IN FLIGHT", .right), ("AGE", .right), ("PROTOCOL", .right),
        ])
        for member in members {
            table.add([
                nameLabel(of: member), stateLabel(of: member), readinessLabel(of: member), member.address, member.host,
                member.zone ?? "-", member.version, "\(member.inFlight)", lastReportAge(of: member),
                member.gossipProtocolVersion.map { "\($0)" } ?? "-",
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

    /// The effective weight, followed by the configured weight in parentheses if they differ.
    package static func weightLabel(of backend: BackendReport) -> String {
        backend.weight == backend.configuredWeight
            ? "\(backend.weight)" : "\(backend.weight) (\(backend.configuredWeight))"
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

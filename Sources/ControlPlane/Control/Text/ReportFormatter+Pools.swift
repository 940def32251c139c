import Base
package import Statistics

/// The output of `apus pools`.
extension ReportFormatter {
    /// The lines of `apus pools`, followed by the errors of configuration sources other than the main file.
    package static func pools(_ pools: [PoolReport], sourceErrors: [ConfigurationSourceDiagnostic] = [])
        -> [String]
    {
        let hasNotes: Bool = pools.contains { $0.backends.contains { note(on: $0) != nil } }
        var table: TextTable = TextTable(
            [
                ("POOL", .left), ("BACKEND", .left), ("ADDRESS", .left), ("STATE", .left), ("WEIGHT", .right),
                ("NODE IN FLIGHT", .right), ("CLUSTER IN FLIGHT", .right), ("NODE REQUESTS", .right),
                ("NODE FAILURES", .right),
            ] + (hasNotes ? [("NOTE", .left)] : [])
        )
        for pool in pools {
            for backend in pool.backends {
                table.add([
                    pool.name, backend.name, addressLabel(of: backend, pool), backend.state.rawValue,
                    weightLabel(of: backend), "\(backend.inFlight.local)",
                    inFlightLabel(backend.inFlight.cluster, limit: backend.maxConnections),
                    "\(backend.counts.requests)", "\(backend.counts.failures)", note(on: backend) ?? "",
                ])
            }
            if pool.backends.isEmpty { table.add([pool.name, "-", "-", "empty"]) }
        }
        return table.lines + activeLines(pools) + zoneLines(pools) + maxConnectionsLines(pools)
            + backendSourceLines(pools) + sourceErrorLines(sourceErrors)
    }

    /// Formats some pools as `/v1/pools` does.
    package static func poolsJSON(_ pools: [PoolReport], sourceErrors: [ConfigurationSourceDiagnostic]) throws -> String
    {
        let document: PoolsDocument = PoolsDocument(
            pools: pools,
            sourceErrors: sourceErrors.isEmpty ? nil : sourceErrors
        )
        return String(decoding: try JSONDocumentCodec.encode(document), as: UTF8.self)
    }

    /// Says why a backend gets no traffic or less than its weight; nil if there is nothing to say.
    package static func note(on backend: BackendReport) -> String? {
        var parts: [String?] = [
            backend.idleReason.map { "no new traffic: " + $0.replacing("_", with: " ") },
            backend.downStatus.map { "\($0.reason), for \(formatDuration(seconds: $0.elapsedSeconds))" },
            backend.drainReason.map { "drains itself (\($0))" },
        ]
        if backend.state == .up {
            parts.append(backend.weightReason.map { "effective weight \(backend.effectiveWeight) (\($0))" })
            parts.append(backend.recentFailures?.summary ?? backend.failing)
        }
        let text: String = parts.compactMap(\.self).joined(separator: "; ")
        return text.isEmpty ? nil : text
    }

    /// Formats an in-flight count and any limit, such as `3/8`.
    package static func inFlightLabel(_ count: Int, limit: Int?) -> String {
        limit.map { "\(count)/\($0)" } ?? "\(count)"
    }

    /// The effective weight, followed by the configured weight in parentheses if they differ.
    private static func weightLabel(of backend: BackendReport) -> String {
        backend.weight == backend.configuredWeight
            ? "\(backend.weight)" : "\(backend.weight) (\(backend.configuredWeight))"
    }

    /// Formats a backend's address, with a note if connections to it use TLS.
    private static func addressLabel(of backend: BackendReport, _ pool: PoolReport) -> String {
        switch pool.tlsVerification {
        case nil: backend.address
        case "verified": "\(backend.address) (TLS)"
        case let kind?: "\(backend.address) (TLS, \(kind))"
        }
    }

    private static func activeLines(_ pools: [PoolReport]) -> [String] {
        var table: TextTable = TextTable([("POOL", .left), ("ACTIVE BACKEND", .left)])
        for pool in pools { for line in pool.active?.lines ?? [] { table.add([pool.name, line]) } }
        return pools.contains { $0.active != nil } ? [""] + table.lines : []
    }

    private static func zoneLines(_ pools: [PoolReport]) -> [String] {
        var table: TextTable = TextTable([
            ("POOL", .left), ("ZONE", .left), ("ROUND TRIP", .right), ("NODE SHARE", .right),
            ("SPILLS BECAUSE", .left),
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

    /// Formats a table of whether each pool's limits are exact or approximate, and the use of any pool-wide limit.
    private static func maxConnectionsLines(_ pools: [PoolReport]) -> [String] {
        let hasPoolLimits: Bool = pools.contains { $0.maxConnections != nil }
        var table: TextTable = TextTable(
            [("POOL", .left), ("MAX_CONNECTIONS", .left), ("REASON", .left)]
                + (hasPoolLimits ? [("CLUSTER IN FLIGHT", .right)] : [])
        )
        for pool in pools {
            guard let mode = pool.connectionLimitMode else { continue }
            let count: Int = pool.backends.reduce(0) { $0 &+ $1.inFlight.cluster }
            table.add([
                pool.name, mode, pool.approximateLimitReason ?? "-", inFlightLabel(count, limit: pool.maxConnections),
            ])
        }
        return pools.contains { $0.connectionLimitMode != nil } ? [""] + table.lines : []
    }
}

import Control
import Statistics
import Terminal

/// Renders the demo's live screen from the current snapshot, using the previous one for rates.
struct DemoView {
    struct Snapshot {
        var time: ContinuousClock.Instant
        var dashboardURL: String
        var nodes: [String]
        /// The node whose member list is shown.
        var observingNodeName: String
        var members: [MemberReport]
        /// Each node's view of the backends, or nil for a node that is down.
        var backendReportsByNode: [[BackendReport]?]
        /// Each backend's latest report.
        var backends: [(kind: DemoBackendKind, line: DemoBackendReport)]
        var load: LoadGeneratorResults
        var backendMode = DemoBackendMode.normal
    }

    /// The number of rows that the view fills.
    private static let height: Int = 24

    let currentSnapshot: Snapshot
    let previousSnapshot: Snapshot?

    func lines(elapsed: Duration, events: [String], width: Int = 79) -> [ScreenLine] {
        let title =
            "apus demo: \(currentSnapshot.nodes.count) nodes, \(currentSnapshot.backends.count) backends, \(Int(elapsed.inSeconds)) s "
            + "(Ctrl-C to quit)"
        var lines = [
            ScreenLine(text: title, style: .heading), ScreenLine(text: "dashboard: \(currentSnapshot.dashboardURL)"),
        ]
        lines += nodeLines + [ScreenLine(text: "")] + backendLines + [ScreenLine(text: "")]
        lines += clientTrafficLines.flatMap { $0.wrapped(to: width, indent: 2) }
        lines.append(ScreenLine(text: ""))
        let log: [ScreenLine] = events.suffix(Self.height).flatMap {
            ScreenLine(text: $0).wrapped(to: width, indent: 12)
        }
        return lines + log.suffix(max(1, Self.height - lines.count))
    }

    private var nodeLines: [ScreenLine] {
        var table = TextTable([
            ("NODE", .left), ("STATE", .left), ("READY", .left), ("IN FLIGHT", .right), ("RESPONSES/S", .right),
            ("(as \(currentSnapshot.observingNodeName) sees it)", .left),
        ])
        var styles = [ScreenLine.Style.heading]
        for (index, name) in currentSnapshot.nodes.enumerated() {
            let member = currentSnapshot.members.first { $0.name == name }
            let isThere = currentSnapshot.backendReportsByNode[index] != nil
            let state = member?.state.rawValue ?? (isThere ? "standalone" : "gone")
            let inFlight = currentSnapshot.backendReportsByNode[index].map { $0.reduce(0) { $0 + $1.inFlight.local } }
            table.add([
                name, state, member.map { $0.ready ? "yes" : "no" } ?? "-", inFlight.map { "\($0)" } ?? "-",
                formatRequestRate(nodeIndex: index),
            ])
            styles.append(isThere && (member?.state ?? .alive) == .alive ? .plain : .alarm)
        }
        return zip(table.lines, styles).map { ScreenLine(text: $0, style: $1) }
    }

    private var backendLines: [ScreenLine] {
        var table = TextTable([
            ("BACKEND", .left), ("BEHAVIOR", .left), ("STATE", .left), ("WEIGHT", .right), ("IN FLIGHT", .right),
            ("CLUSTER", .right), ("REQ/S", .right),
        ])
        var styles = [ScreenLine.Style.heading]
        for (index, backend) in currentSnapshot.backends.enumerated() {
            let reports = currentSnapshot.backendReportsByNode.map { $0?.first { $0.name == backend.kind.rawValue } }
            let first = reports.compactMap { $0 }.first
            let earlier = previousSnapshot.map { $0.backends[index].line.requestCount }
            let behavior = currentSnapshot.backendMode.behaviorDescription(of: backend.kind)
            var cells = [backend.kind.rawValue, behavior, first?.state.rawValue ?? "-"]
            cells.append(first.map { "\($0.weight)" } ?? "-")
            cells.append(reports.map { $0.map { "\($0.inFlight.local)" } ?? "-" }.joined(separator: "+"))
            cells.append(first.map { "\($0.inFlight.cluster)" } ?? "-")
            cells.append(formatRatePerSecond(backend.line.requestCount, previousCount: earlier))
            table.add(cells)
            switch first?.state {
            case .up?: styles.append(.plain)
            case .down?: styles.append(.alarm)
            case .unchecked?, .draining?, nil: styles.append(.warning)
            }
        }
        return zip(table.lines, styles).map { ScreenLine(text: $0, style: $1) }
    }

    private var clientTrafficLines: [ScreenLine] {
        let load = currentSnapshot.load
        let latency =
            "p50 \(DemoNumberFormat.formatAsMilliseconds(microseconds: load.p50Microseconds)), p99 \(DemoNumberFormat.formatAsMilliseconds(microseconds: load.p99Microseconds))"
        let failures = "failures seen by clients: \(DemoNumberFormat.groupedDigits(load.failureCount))"
        return [
            ScreenLine(
                text:
                    "clients: \(formatRatePerSecond(load.responseCount, previousCount: previousSnapshot?.load.responseCount)) responses per second, "
                    + "\(DemoNumberFormat.groupedDigits(load.responseCount)) total, \(latency)"
            ),
            ScreenLine(
                text:
                    "\(failures); lost to kill -9: \(load.requestsLostToNodeKill); failed over: \(load.failoverCount)",
                style: load.failureCount > 0 ? .alarm : .plain
            ),
        ]
    }

    private func formatRequestRate(nodeIndex: Int) -> String {
        guard currentSnapshot.load.responsesByNode.indices.contains(nodeIndex) else { return "-" }
        let earlier = previousSnapshot?.load.responsesByNode ?? []
        return formatRatePerSecond(
            currentSnapshot.load.responsesByNode[nodeIndex],
            previousCount: earlier.indices.contains(nodeIndex) ? earlier[nodeIndex] : nil
        )
    }

    private func formatRatePerSecond(_ count: Int, previousCount earlier: Int?) -> String {
        guard let previousSnapshot, let earlier else { return "-" }
        let seconds = max((currentSnapshot.time - previousSnapshot.time).inSeconds, 0.001)
        return DemoNumberFormat.groupedDigits(Int((Double(max(0, count - earlier)) / seconds).rounded()))
    }
}

extension Duration {
    var inSeconds: Double {
        Double(components.seconds) + Double(components.attoseconds) / 1e18
    }
}

import Base
import Control
import Statistics
import Terminal

/// Renders one `apus top` snapshot as lines that fit the terminal without truncating values.
struct TopView {
    /// The minimum terminal width.
    static let minColumns = 80

    private let overview: ClusterOverview
    private let top: TopReport?
    private let columns: Int

    init(_ overview: ClusterOverview, top: TopReport? = nil, columns: Int = TopView.minColumns) {
        (self.overview, self.top) = (overview, top)
        self.columns = max(columns, Self.minColumns)
    }

    var lines: [ScreenLine] {
        let living = overview.members.count(where: \.isLive)
        let name = overview.cluster.map { "\($0.name), \(living) of \(overview.members.count) nodes" } ?? overview.node
        let traffic = overview.report.traffic
        let failed = Self.failureRate(of: traffic)
        var lines = [
            ScreenLine(
                text: "\(name): \(Self.formatRate(traffic.requestsPerSecond)) requests/s, \(failed) failed",
                style: .heading
            )
        ]
        lines += overview.unresponsiveMembers.map {
            ScreenLine(text: "\($0) is not responding: statistics missing", style: .alarm)
        }
        if !overview.outdatedMembers.isEmpty {
            let names = overview.outdatedMembers.joined(separator: ", ")
            lines += wrapped("no statistics from nodes on earlier releases: \(names)").map {
                ScreenLine(text: $0, style: .warning)
            }
        }
        if overview.cluster != nil { lines += [ScreenLine(text: "")] + memberLines }
        return lines + [ScreenLine(text: "")] + poolLines + topTrafficLines
    }

    private var topTrafficLines: [ScreenLine] {
        (top.map { ReportFormatter.topLists($0, columns: columns) } ?? []).flatMap { list in
            [ScreenLine(text: "")] + list.enumerated().map { ScreenLine(text: $1, style: $0 == 0 ? .heading : .plain) }
        }
    }

    // MARK: Members

    private var memberLines: [ScreenLine] {
        let head = tableRow("NODE", "STATE", ["", "REQ/S", "", "", "FLIGHT"], style: .heading)
        return head
            + overview.members.flatMap { member in
                let state = member.isLive ? ReportFormatter.readinessLabel(of: member) : member.state.rawValue
                let name = [ReportFormatter.nameLabel(of: member), member.zone].compactMap(\.self).joined(
                    separator: "  "
                )
                let word = state == "yes" ? "ready" : state == "no" ? "not ready" : state
                // The last report of a dead or unresponsive member is not included in the totals.
                let isMissing = !member.isLive || overview.unresponsiveMembers.contains(member.name)
                let rate = isMissing ? "-" : Self.formatRate(member.requestsPerSecond)
                let numbers = ["", rate, "", "", isMissing ? "-" : "\(member.inFlight)"]
                return tableRow(name, word, numbers, style: member.style)
            }
    }

    // MARK: Pools

    private var poolLines: [ScreenLine] {
        let head = tableRow("POOL, BACKEND", "STATE", ["WEIGHT", "REQ/S", "FAILED", "P99", "FLIGHT"], style: .heading)
        return head
            + overview.report.pools.flatMap { pool in
                let up = pool.backends.count { $0.state == .up }
                let row = tableRow(
                    pool.name,
                    "\(up)/\(pool.backends.count) up",
                    [""] + Self.trafficCells(pool.traffic),
                    style: up == 0 && !pool.backends.isEmpty ? .alarm : .heading
                )
                let waiting =
                    pool.waiting == 0
                    ? [] : [ScreenLine(text: "    \(pool.waiting) waiting for a backend", style: .warning)]
                return row + waiting + pool.backends.flatMap(backendLines)
            }
    }

    private func backendLines(_ backend: BackendReport) -> [ScreenLine] {
        let weight =
            backend.weight == backend.configuredWeight
            ? "\(backend.weight)" : "\(backend.weight)(\(backend.configuredWeight))"
        let row = tableRow(
            "  " + backend.name,
            backend.state.rawValue,
            [weight] + Self.trafficCells(backend.traffic),
            style: backend.state.style
        )
        guard let cause = ReportFormatter.downReason(of: backend) else { return row }
        return row + wrapped("    \(cause)").map { ScreenLine(text: $0, style: .alarm) }
    }

    // MARK: Lines

    /// Widths of the numbers' columns: weight, rate, failures, duration, in flight.
    private static let numberColumnWidths = [8, 6, 6, 6, 6]
    private static let stateWidth = 9
    /// The width of the name column, leaving the last terminal column free (see ``Screen``).
    private var nameWidth: Int { columns - 1 - Self.stateWidth - 2 - Self.numberColumnWidths.reduce(0) { $0 + $1 + 1 } }

    /// Formats a table row.
    ///
    /// A name that exceeds its column goes on a separate line.
    private func tableRow(_ name: String, _ state: String, _ numbers: [String], style: ScreenLine.Style) -> [ScreenLine]
    {
        let name = TextSanitizer.sanitize(name)
        let isLong = name.count > nameWidth
        var text = Self.padded(isLong ? "" : name, to: nameWidth) + "  " + Self.padded(state, to: Self.stateWidth)
        for (number, width) in zip(numbers, Self.numberColumnWidths) { text += " " + Self.padded(number, left: width) }
        while text.last == " " { text.removeLast() }
        return (isLong ? wrapped(name) : []).map { ScreenLine(text: $0, style: style) } + [
            ScreenLine(text: text, style: style)
        ]
    }

    /// Wraps text to the terminal width, keeping its indentation.
    private func wrapped(_ text: String) -> [String] {
        let text = TextSanitizer.sanitize(text)
        let indent = String(text.prefix { $0 == " " })
        var rest = text[...]
        var lines: [String] = []
        while rest.count > columns - 1 {
            let part = rest.prefix(columns - 1)
            // Break at a space in the second half of the line, if there is one.
            let end = part.dropFirst(columns / 2).lastIndex(of: " ") ?? part.endIndex
            lines.append(String(rest[..<end]))
            rest = Substring(indent + rest[end...].drop { $0 == " " })
        }
        return lines + [String(rest)]
    }

    private static func padded(_ text: String, to width: Int) -> String {
        text + String(repeating: " ", count: max(0, width - text.count))
    }

    private static func padded(_ text: String, left width: Int) -> String {
        String(repeating: " ", count: max(0, width - text.count)) + text
    }

    // MARK: Numbers

    private static func trafficCells(_ traffic: TrafficStats) -> [String] {
        [
            formatRate(traffic.requestsPerSecond), failureRate(of: traffic), formatDuration(traffic.p99),
            "\(traffic.inFlight)",
        ]
    }

    /// Formats a rate in at most six characters.
    static func formatRate(_ value: Double) -> String {
        guard value.isFinite, value > 0 else { return "0" }
        if value < 0.05 { return "<0.1" }
        if value < 9.95 { return formatOneDecimal(value) }
        for (unit, factor) in [("", 1.0), ("k", 1e3), ("M", 1e6)] where value / factor < 99_999.5 {
            return "\(Int(clamping: (value / factor).rounded()))\(unit)"
        }
        return ">99G"
    }

    /// Formats the percentage of failed requests.
    private static func failureRate(of traffic: TrafficStats) -> String {
        guard traffic.failures > 0 else { return "0%" }
        guard traffic.requests > 0 else { return "-" }
        // Use the same rates as the dashboard, so that both round identically.
        let share = min(100, traffic.failuresPerSecond / traffic.requestsPerSecond * 100)
        return share < 0.1
            ? "<0.1%" : share < 9.95 ? formatOneDecimal(share) + "%" : "\(Int(clamping: share.rounded()))%"
    }

    private static func formatDuration(_ seconds: Double?) -> String {
        guard let seconds else { return "-" }
        let (value, unit) = seconds < 0.9995 ? (seconds * 1_000, "ms") : (seconds, "s")
        return (value < 9.95 ? formatOneDecimal(value) : "\(Int(clamping: value.rounded()))") + unit
    }

    private static func formatOneDecimal(_ value: Double) -> String { "\((value * 10).rounded() / 10)" }
}

extension MemberReport {
    fileprivate var isLive: Bool { state == .alive || state == .suspect }

    fileprivate var style: ScreenLine.Style {
        switch state {
        case .dead: .alarm
        case .suspect, .left: .warning
        case .alive: ready && !tcpOnly ? .plain : .warning
        }
    }
}

extension BackendReport.State {
    fileprivate var style: ScreenLine.Style {
        switch self {
        case .up: .plain
        case .down: .alarm
        case .unchecked, .draining: .warning
        }
    }
}

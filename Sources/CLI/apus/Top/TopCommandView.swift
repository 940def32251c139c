import Base
import Control
import Statistics
import Terminal

/// Renders one `apus top` snapshot as lines that fit the terminal without truncating values.
struct TopCommandView {
    /// The minimum terminal width in columns.
    static let minTerminalWidth = 80

    private let overview: ClusterOverview
    private let pools: [PoolReport]
    private let topTraffic: TopTrafficReport?
    private let terminalWidth: Int
    /// Widths of the numbers' columns: weight, rate, failures, duration, in flight.
    private let numberColumnWidths: [Int]

    /// Creates a view of the named pool, or else of all pools.
    init(
        _ overview: ClusterOverview,
        pool: String? = nil,
        topTraffic: TopTrafficReport? = nil,
        terminalWidth: Int = TopCommandView.minTerminalWidth
    ) {
        (self.overview, self.topTraffic) = (overview, topTraffic)
        self.terminalWidth = max(terminalWidth, Self.minTerminalWidth)
        self.pools = overview.troubledFirst(overview.report.pools.filter { pool == nil || $0.name == pool })
        self.numberColumnWidths = [8, 6, 6, 6, Self.inFlightWidth(of: self.pools)]
    }

    var lines: [ScreenLine] {
        let living = overview.members.count(where: \.isLive)
        let name =
            overview.cluster.map { "\($0.name), \(living) of \(overview.members.count) nodes" }
            ?? overview.respondingNode
        let traffic = overview.report.traffic
        let failed = Self.formatFailureRate(of: traffic)
        var lines = [
            ScreenLine(
                text: "\(name): \(Self.formatRate(traffic.requestsPerSecond)) requests/s, \(failed) failed",
                style: .heading
            )
        ]
        lines += overview.unresponsiveMembers.map {
            ScreenLine(text: "\($0) is not responding: statistics missing", style: .alarm)
        }
        if overview.cluster != nil { lines += [ScreenLine(text: "")] + memberLines }
        return lines + [ScreenLine(text: "")] + poolLines + topTrafficLines
    }

    private var topTrafficLines: [ScreenLine] {
        (topTraffic.map { ReportFormatter.topLists($0, terminalWidth: terminalWidth) } ?? []).flatMap { list in
            [ScreenLine(text: "")] + list.enumerated().map { ScreenLine(text: $1, style: $0 == 0 ? .heading : .plain) }
        }
    }

    // MARK: Members

    private var memberLines: [ScreenLine] {
        let head = tableRow(
            name: "NODE",
            state: "STATE",
            numberCells: ["", "REQ/S", "", "", "FLIGHT"],
            style: .heading
        )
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
                return tableRow(name: name, state: word, numberCells: numbers, style: member.style)
            }
    }

    // MARK: Pools

    private var poolLines: [ScreenLine] {
        let head = tableRow(
            name: "POOL, BACKEND (\(overview.cluster == nil ? "NODE" : "CLUSTER"))",
            state: "STATE",
            numberCells: ["WEIGHT", "REQ/S", "FAILED", "P99", "FLIGHT"],
            style: .heading
        )
        return head
            + pools.flatMap { pool in
                let up = pool.backends.count { $0.state == .up }
                let row = tableRow(
                    name: pool.name,
                    state: "\(up)/\(pool.backends.count) up",
                    numberCells: [""] + Self.trafficCells(pool.traffic, limit: pool.maxConnections),
                    style: up == 0 && !pool.backends.isEmpty ? .alarm : .heading
                )
                let waiting =
                    pool.queuedRequestCount == 0
                    ? [] : [ScreenLine(text: "    \(pool.queuedRequestCount) waiting for a backend", style: .warning)]
                return row + waiting + pool.backends.flatMap(backendLines)
            }
    }

    private func backendLines(_ backend: BackendReport) -> [ScreenLine] {
        let weight =
            backend.weight == backend.configuredWeight
            ? "\(backend.weight)" : "\(backend.weight)(\(backend.configuredWeight))"
        let row = tableRow(
            name: "  " + backend.name,
            state: backend.state.rawValue,
            numberCells: [weight] + Self.trafficCells(backend.traffic, limit: backend.maxConnections),
            style: backend.state.style
        )
        guard let note = ReportFormatter.note(on: backend) else { return row }
        return row
            + wrapped("    \(note)").map {
                ScreenLine(text: $0, style: backend.downStatus == nil ? backend.state.style : .alarm)
            }
    }

    // MARK: Lines

    private static let stateWidth = 9
    /// The width of the name column, leaving the last terminal column free (see ``TerminalScreen``).
    private var nameWidth: Int {
        terminalWidth - 1 - Self.stateWidth - 2 - numberColumnWidths.reduce(0) { $0 + $1 + 1 }
    }

    /// Leaves room for each count to reach its limit, so that the columns do not move with the load.
    private static func inFlightWidth(of pools: [PoolReport]) -> Int {
        var width: Int = 6
        func fit(_ traffic: TrafficStats, limit: Int?) {
            let count: Int = max(Int(traffic.inFlight), limit ?? 0)
            width = max(width, ReportFormatter.inFlightLabel(count, limit: limit).count)
        }
        for pool in pools {
            fit(pool.traffic, limit: pool.maxConnections)
            for backend in pool.backends { fit(backend.traffic, limit: backend.maxConnections) }
        }
        return width
    }

    /// Formats a table row.
    ///
    /// A name that exceeds its column goes on a separate line.
    private func tableRow(name: String, state: String, numberCells: [String], style: ScreenLine.Style) -> [ScreenLine] {
        let name = TextSanitizer.sanitize(name)
        let isLong = name.count > nameWidth
        var text =
            Self.rightPadded(isLong ? "" : name, to: nameWidth) + "  " + Self.rightPadded(state, to: Self.stateWidth)
        for (number, width) in zip(numberCells, numberColumnWidths) {
            text += " " + Self.leftPadded(number, to: width)
        }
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
        while rest.count > terminalWidth - 1 {
            let part = rest.prefix(terminalWidth - 1)
            // Break at a space in the second half of the line, if there is one.
            let end = part.dropFirst(terminalWidth / 2).lastIndex(of: " ") ?? part.endIndex
            lines.append(String(rest[..<end]))
            rest = Substring(indent + rest[end...].drop { $0 == " " })
        }
        return lines + [String(rest)]
    }

    private static func rightPadded(_ text: String, to width: Int) -> String {
        text + String(repeating: " ", count: max(0, width - text.count))
    }

    private static func leftPadded(_ text: String, to width: Int) -> String {
        String(repeating: " ", count: max(0, width - text.count)) + text
    }

    // MARK: Numbers

    private static func trafficCells(_ traffic: TrafficStats, limit: Int?) -> [String] {
        [
            formatRate(traffic.requestsPerSecond), formatFailureRate(of: traffic), formatDuration(traffic.p99Seconds),
            ReportFormatter.inFlightLabel(Int(traffic.inFlight), limit: limit),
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
    private static func formatFailureRate(of traffic: TrafficStats) -> String {
        guard traffic.failures > 0 else { return "0%" }
        guard traffic.requests > 0 else { return "-" }
        // Divide the rounded per-second rates rather than the raw counts, so that the percentage matches the dashboard's.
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
        case .alive: ready && !isReachableOnlyOverTCP ? .plain : .warning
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

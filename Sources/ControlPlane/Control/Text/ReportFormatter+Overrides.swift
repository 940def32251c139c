extension ReportFormatter {
    /// Formats the output of `apus overrides`.
    ///
    /// `now` is in Unix seconds.
    package static func overrides(_ overrides: [BackendOverrideReport], now: Double) -> [String] {
        var table = TextTable([
            ("POOL", .left), ("BACKEND", .left), ("OVERRIDE", .left), ("CREATED ON", .left), ("AGO", .left),
            ("ENDS", .left),
        ])
        for report in overrides {
            let change = [report.change.rawValue, report.weight.map { "\($0)" }].compactMap(\.self)
            table.add([
                report.pool, report.backend,
                report.change == .added ? "added, weight \(report.weight ?? 1)" : change.joined(separator: " "),
                report.originNode, formatDuration(seconds: now - report.createdAt), expiryDescription(of: report),
            ])
        }
        return table.lines
    }

    private static func expiryDescription(of report: BackendOverrideReport) -> String {
        let time = report.secondsUntilExpiry.map { "in \(formatDuration(seconds: $0))" }
        let address = report.expiresWhenBackendLeavesPool ? "when its address leaves the pool" : nil
        let ends = [time, address].compactMap(\.self)
        return ends.isEmpty ? "when removed" : ends.joined(separator: ", or ")
    }
}

extension ReportFormatter {
    /// Formats the output of `apus backend list`.
    package static func backendListOverrides(_ overrides: [BackendListOverrideReport]) -> [String] {
        var table = TextTable([
            ("POOL", .left), ("ADDRESS", .left), ("CHANGE", .left), ("WEIGHT", .right), ("ENDS IN", .left),
            ("CREATED ON", .left),
        ])
        for addition in overrides {
            table.add([
                addition.pool, addition.address, addition.change.rawValue, addition.weight.map { "\($0)" } ?? "-",
                addition.secondsUntilExpiry.map { formatDuration(seconds: $0) } ?? "-", addition.originNode,
            ])
        }
        return table.lines
    }
}

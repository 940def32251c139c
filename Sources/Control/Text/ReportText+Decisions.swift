extension ReportFormatter {
    /// The lines of `apus overrides`.
    ///
    /// `now` is in Unix seconds.
    package static func decisions(_ decisions: [OverrideReport], now: Double) -> [String] {
        var table = TextTable([
            ("POOL", .left), ("BACKEND", .left), ("OVERRIDE", .left), ("CREATED ON", .left), ("AGO", .left),
            ("ENDS", .left),
        ])
        for decision in decisions {
            let change = [decision.change.rawValue, decision.weight.map { "\($0)" }].compactMap(\.self)
            table.add([
                decision.pool, decision.backend,
                decision.change == .added ? "added, weight \(decision.weight ?? 1)" : change.joined(separator: " "),
                decision.origin, uptime(seconds: now - decision.decidedAt), end(of: decision),
            ])
        }
        return table.lines
    }

    private static func end(of decision: OverrideReport) -> String {
        let time = decision.expiresSeconds.map { "in \(uptime(seconds: $0))" }
        let address = decision.endsWithAddress ? "when its address leaves" : nil
        let ends = [time, address].compactMap(\.self)
        return ends.isEmpty ? "when removed" : ends.joined(separator: ", or ")
    }
}

import Control

/// The summary printed when the demo ends.
struct DemoSummary {
    var load: LoadResults
    /// Each backend's final report.
    var backends: [(kind: DemoBackendKind, line: DemoBackendReport)]
    /// Nil if the comparison did not run.
    var comparison: DemoComparison?
    var omitted: [DemoScenario]
    var elapsed: Duration

    var lines: [String] {
        let tenths = Int(max(elapsed.inSeconds, 0) * 10)
        var lines = ["", "apus demo ran for \(tenths / 10).\(tenths % 10) s", ""] + facts + [""] + shares + [""]
        if let comparison {
            lines += comparison.lines
        } else {
            lines.append("no comparison with standalone nodes: run the demo for longer")
        }
        if !omitted.isEmpty {
            lines.append("left out, since --seconds is too short: \(omitted.map(\.title).joined(separator: "; "))")
        }
        return lines
    }

    private var facts: [String] {
        let seconds = max(elapsed.inSeconds, 0.001)
        var facts = TextTable([
            ("requests", .left), (DemoNumberFormat.count(load.answered + load.broken + load.cut), .left),
        ])
        facts.add(["rate", "\(DemoNumberFormat.count(Int(Double(load.answered) / seconds))) responses per second"])
        let classes = load.answers.enumerated().filter { $0.element > 0 }
            .map { "\($0.offset + 1)xx \(DemoNumberFormat.count($0.element))" }
        facts.add(["responses", classes.isEmpty ? "none" : classes.joined(separator: ", ")])
        facts.add(["latency", "p50 \(DemoNumberFormat.milliseconds(load.p50)), p99 \(DemoNumberFormat.milliseconds(load.p99))"])
        facts.add([
            "failures seen by clients",
            "\(DemoNumberFormat.count(load.failures)) "
                + "(\(DemoNumberFormat.count(load.answers[4])) got 5xx, \(DemoNumberFormat.count(load.broken)) got no response)",
        ])
        facts.add(["cut off by kill -9", "\(DemoNumberFormat.count(load.cut)) (on purpose; not among the failures)"])
        facts.add(["went to another node", "\(DemoNumberFormat.count(load.moved))"])
        if load.heldBack > 0 { facts.add(["not sent", "\(DemoNumberFormat.count(load.heldBack)) (too many in flight)"]) }
        return facts.lines
    }

    private var shares: [String] {
        var table = TextTable([
            ("BACKEND", .left), ("BEHAVIOUR", .left), ("REQUESTS", .right), ("SHARE", .right), ("FAILED", .right),
        ])
        let total = backends.reduce(0) { $0 + $1.line.requests }
        for backend in backends {
            table.add([
                backend.kind.rawValue, backend.kind.behaviour, DemoNumberFormat.count(backend.line.requests),
                DemoNumberFormat.percent(backend.line.requests, of: total), DemoNumberFormat.count(backend.line.failures),
            ])
        }
        return table.lines
    }
}

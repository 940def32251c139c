import Control

/// The summary printed when the demo ends.
struct DemoSummary {
    var loadResults: LoadGeneratorResults
    /// Each demo backend's final request and failure counts.
    var backends: [(kind: DemoBackendKind, line: DemoBackendReport)]
    /// The results of clustered versus standalone nodes, or nil if that scenario did not run.
    var balancingComparison: BalancingComparison?
    /// The results of the `max_connections` scenario, or nil if it did not run.
    var connectionLimitComparison: ConnectionLimitComparison?
    var omittedScenarios: [DemoScenario]
    var elapsed: Duration

    var lines: [String] {
        let tenths = Int(max(elapsed.inSeconds, 0) * 10)
        var lines =
            ["", "apus demo ran for \(tenths / 10).\(tenths % 10) s", ""] + totalsTableLines + [""] + backendShareLines
            + [""]
        if let connectionLimitComparison { lines += connectionLimitComparison.lines + [""] }
        if let balancingComparison {
            lines += balancingComparison.lines
        } else {
            lines.append("no comparison with standalone nodes: run the demo for longer")
        }
        if !omittedScenarios.isEmpty {
            lines.append(
                "skipped because --seconds is too short: \(omittedScenarios.map(\.title).joined(separator: "; "))"
            )
        }
        return lines
    }

    private var totalsTableLines: [String] {
        let seconds = max(elapsed.inSeconds, 0.001)
        var totals = TextTable([
            ("requests", .left),
            (
                DemoNumberFormat.groupedDigits(
                    loadResults.responseCount + loadResults.noResponseCount + loadResults.requestsLostToNodeKill
                ), .left
            ),
        ])
        totals.add([
            "rate",
            "\(DemoNumberFormat.groupedDigits(Int(Double(loadResults.responseCount) / seconds))) responses per second",
        ])
        let classes = loadResults.responsesByStatusClass.enumerated().filter { $0.element > 0 }
            .map { "\($0.offset + 1)xx \(DemoNumberFormat.groupedDigits($0.element))" }
        totals.add(["responses", classes.isEmpty ? "none" : classes.joined(separator: ", ")])
        totals.add([
            "latency",
            "p50 \(DemoNumberFormat.formatAsMilliseconds(microseconds: loadResults.p50Microseconds)), p99 \(DemoNumberFormat.formatAsMilliseconds(microseconds: loadResults.p99Microseconds))",
        ])
        totals.add([
            "failures seen by clients",
            "\(DemoNumberFormat.groupedDigits(loadResults.failureCount)) "
                + "(\(DemoNumberFormat.groupedDigits(loadResults.responsesByStatusClass[4])) got 5xx, \(DemoNumberFormat.groupedDigits(loadResults.noResponseCount)) got no response)",
        ])
        totals.add([
            "lost to kill -9",
            "\(DemoNumberFormat.groupedDigits(loadResults.requestsLostToNodeKill)) (expected; not counted as failures)",
        ])
        totals.add(["failed over", "\(DemoNumberFormat.groupedDigits(loadResults.failoverCount))"])
        if loadResults.skippedRequestCount > 0 {
            totals.add([
                "not sent", "\(DemoNumberFormat.groupedDigits(loadResults.skippedRequestCount)) (too many in flight)",
            ])
        }
        return totals.lines
    }

    private var backendShareLines: [String] {
        var table = TextTable([
            ("BACKEND", .left), ("BEHAVIOR", .left), ("REQUESTS", .right), ("SHARE", .right), ("FAILED", .right),
        ])
        let total = backends.reduce(0) { $0 + $1.line.requestCount }
        for backend in backends {
            table.add([
                backend.kind.rawValue, backend.kind.behaviorDescription,
                DemoNumberFormat.groupedDigits(backend.line.requestCount),
                DemoNumberFormat.percent(backend.line.requestCount, of: total),
                DemoNumberFormat.groupedDigits(backend.line.droppedRequestCount),
            ])
        }
        return table.lines
    }
}

import ApusConfiguration
import Base
package import Statistics

extension ReportFormatter {
    /// Formats the output of `apus explain`, with control characters escaped.
    package static func lines(of explanation: RequestDryRunReport) -> [String] {
        var skipped = explanation.skippedRoutes.map { "\(title(of: $0)): \($0.reason ?? "")" }
        let omitted = explanation.skippedRouteCount - skipped.count
        if omitted > 0 { skipped.append("\(omitted) not shown") }
        let timeouts: [String] = (explanation.timeouts ?? [:]).sorted { $0.key < $1.key }.map { key, seconds in
            "\(key): \(Duration.milliseconds(UInt64(clamping: (seconds * 1_000).rounded())).configurationText)"
        }
        let sections: [(label: String, lines: [String])] = [
            ("listener", [explanation.listener]),
            ("client", [explanation.client]),
            ("skipped", skipped),
            ("route", explanation.route.map { ["\(title(of: $0)) -> \($0.target)"] } ?? []),
            ("filters", explanation.filters.map { "\($0.name): \($0.result)" }),
            ("outcome", [outcomeDescription(of: explanation) + (explanation.reason.map { " (\($0))" } ?? "")]),
            ("location", explanation.location.map { [$0] } ?? []),
            ("cache key", explanation.cacheKey ?? []),
            ("sticky", explanation.stickyBackend.map { ["backend \($0)"] } ?? []),
            ("queue", explanation.queuePriority.map { ["queue_priority: \($0)"] } ?? []),
            ("timeouts", timeouts),
            ("request", explanation.request ?? []),
            ("notes", explanation.notes),
        ]
        return sections.flatMap { section in
            section.lines.enumerated().map { index, line -> String in
                let label = index == 0 ? section.label : ""
                return label + String(repeating: " ", count: 10 - label.count) + TextSanitizer.sanitize(line)
            }
        }
    }

    package static func json(of explanation: RequestDryRunReport) throws -> String {
        String(decoding: try JSONDocumentCodec.encode(explanation), as: UTF8.self)
    }

    private static func title(of route: RequestDryRunReport.Route) -> String {
        "#\(route.number) \(TextSanitizer.truncated(route.match, to: 120))" + (route.source.map { " (\($0))" } ?? "")
    }

    private static func outcomeDescription(of explanation: RequestDryRunReport) -> String {
        switch explanation.outcome {
        case .forward: "forward to pool \(explanation.pool ?? "")"
        case .respond: "respond \(explanation.status ?? 0)"
        case .close: "close the connection"
        case .unknown: "unknown"
        }
    }
}

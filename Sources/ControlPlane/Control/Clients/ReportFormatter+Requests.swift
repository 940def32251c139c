import Base
package import Statistics

extension ReportFormatter {
    /// Formats a request as one line of `apus tail`, with the time in UTC.
    package static func tailLine(of request: RequestRecord) -> String {
        func digits(_ number: UInt64, _ width: Int) -> String {
            String(repeating: "0", count: max(0, width - "\(number)".count)) + "\(number)"
        }
        let seconds = request.endUnixMilliseconds / 1_000
        let clock = [seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60].map { digits($0, 2) }.joined(separator: ":")
        let words: [String?] = [
            "\(clock).\(digits(request.endUnixMilliseconds % 1_000, 3))", request.node, request.client,
            request.status == 0 ? "-" : "\(request.status)",
            "\(request.durationMicroseconds / 1_000).\(request.durationMicroseconds / 100 % 10)ms",
            request.method, request.host + request.path,
            request.pool.map { "-> " + $0 + (request.backend.map { "/\($0)" } ?? "") },
            request.reason.map { "(\($0))" },
        ]
        return TextSanitizer.sanitize(words.compactMap(\.self).filter { !$0.isEmpty }.joined(separator: " "))
    }

    /// Formats a request as a JSON line, including the line feed.
    package static func tailJSONLine(of request: RequestRecord) -> String {
        String(decoding: (try? JSONDocumentCodec.encode(request)) ?? [], as: UTF8.self)
    }

    /// Formats the rankings of `apus top`, such as the busiest clients and paths, each as a title followed by rows.
    package static func topLists(_ report: TopTrafficReport, terminalWidth: Int) -> [[String]] {
        [("CLIENT", report.topClients), ("PATH", report.topPaths), ("FAILURE", report.topFailures)].filter {
            !$1.rows.isEmpty
        }
        .map {
            title,
            list in
            let error = list.maxUndercount == 0 ? "" : ", counts up to \(list.maxUndercount) too low"
            let isOfClients = list.rows.first?.failureCount != nil
            var table = TextTable([
                ("REQUESTS", .right), (isOfClients ? "FAILED" : "      ", .right),
                ("\(title), last \(report.windowMinutes) minutes\(error)", .left),
            ])
            for row in list.rows {
                table.add([
                    "\(row.requestCount)", row.failureCount.map { "\($0)" } ?? "",
                    TextSanitizer.sanitize(row.name, maxBytes: terminalWidth - 22),
                ])
            }
            return table.lines
        }
    }
}

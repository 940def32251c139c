import Base
package import Statistics

extension ReportFormatter {
    /// Formats a request as one line of `apus tail`, with the time in UTC.
    package static func line(of request: RequestRecord) -> String {
        func digits(_ number: UInt64, _ width: Int) -> String {
            String(repeating: "0", count: max(0, width - "\(number)".count)) + "\(number)"
        }
        let seconds = request.time / 1_000
        let clock = [seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60].map { digits($0, 2) }.joined(separator: ":")
        let words: [String?] = [
            "\(clock).\(digits(request.time % 1_000, 3))", request.node, request.client,
            request.status == 0 ? "-" : "\(request.status)",
            "\(request.microseconds / 1_000).\(request.microseconds / 100 % 10)ms",
            request.method, request.host + request.path,
            request.pool.map { "-> " + $0 + (request.backend.map { "/\($0)" } ?? "") },
            request.reason.map { "(\($0))" },
        ]
        return TextSanitizer.sanitize(words.compactMap(\.self).filter { !$0.isEmpty }.joined(separator: " "))
    }

    /// Formats a request as a JSON line, including the line feed.
    package static func json(of request: RequestRecord) -> String {
        String(decoding: (try? JSONDocument.encode(request)) ?? [], as: UTF8.self)
    }

    /// Formats the top lists of `apus top` for a terminal width, each as a title followed by rows.
    package static func topLists(_ top: TopReport, columns: Int) -> [[String]] {
        [("CLIENT", top.clients), ("PATH", top.paths), ("FAILURE", top.failures)].filter { !$1.rows.isEmpty }.map {
            title,
            list in
            let error = list.error == 0 ? "" : ", counts up to \(list.error) too low"
            let isOfClients = list.rows.first?.failures != nil
            var table = TextTable([
                ("REQUESTS", .right), (isOfClients ? "FAILED" : "      ", .right),
                ("\(title), last \(top.minutes) minutes\(error)", .left),
            ])
            for row in list.rows {
                table.add([
                    "\(row.requests)", row.failures.map { "\($0)" } ?? "",
                    TextSanitizer.sanitize(row.name, maxBytes: columns - 22),
                ])
            }
            return table.lines
        }
    }
}

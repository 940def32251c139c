import Terminal

/// The demo's timestamped log of actions and observations.
final class DemoEventLog {
    private let startTime: ContinuousClock.Instant
    /// Whether lines are printed immediately instead of drawn on the live screen.
    private let printsImmediately: Bool
    private(set) var lines: [String] = []

    init(startTime: ContinuousClock.Instant, printsImmediately: Bool) {
        self.startTime = startTime
        self.printsImmediately = printsImmediately
    }

    /// The maximum number of retained lines, since the demo may run indefinitely.
    private static let maxLines = 1_000

    func log(_ text: String) {
        let tenths = Int(((ContinuousClock.now - startTime).inSeconds * 10).rounded())
        let time = "\(tenths / 10).\(tenths % 10)"
        append([String(repeating: " ", count: max(0, 6 - time.count)) + "\(time) s  \(text)"])
    }

    /// Logs a table without timestamps, which would make it wider than 80 columns.
    func log(table: [String]) { append(table.map { " " + $0 }) }

    private func append(_ new: [String]) {
        lines = (lines + new).suffix(Self.maxLines)
        if printsImmediately { for line in new { Console.print(line) } }
    }
}

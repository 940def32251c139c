import Terminal

/// The demo's timestamped log of actions and observations.
final class DemoEventLog {
    private let start: ContinuousClock.Instant
    /// Whether lines are printed immediately instead of drawn on the live screen.
    private let isPlain: Bool
    private(set) var lines: [String] = []

    init(start: ContinuousClock.Instant, isPlain: Bool) {
        self.start = start
        self.isPlain = isPlain
    }

    /// The maximum number of retained lines, since the demo may run indefinitely.
    private static let linesMax = 1_000

    func log(_ text: String) {
        let tenths = Int(((ContinuousClock.now - start).inSeconds * 10).rounded())
        let time = "\(tenths / 10).\(tenths % 10)"
        let line = String(repeating: " ", count: max(0, 6 - time.count)) + "\(time) s  \(text)"
        lines.append(line)
        if lines.count > Self.linesMax { lines.removeFirst() }
        if isPlain { Console.print(line) }
    }
}

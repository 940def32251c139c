/// The outputs that a reload has replaced, which get a limited time to write their queued lines.
///
/// An output stays open while something else refers to it, such as a WebSocket that writes its line when it ends.
package struct ReplacedLogOutputs: Sendable {
    /// How long a replaced output may stay behind before its lines are dropped.
    package static let timeout: Duration = .seconds(20)

    private struct Entry {
        var output: LogOutput
        /// When the output was replaced, or last had nothing to write.
        var caughtUpAt: ContinuousClock.Instant

        /// Drops overdue lines, and returns whether the output is still needed.
        mutating func sweep(now: ContinuousClock.Instant) -> Bool {
            let isInUse: Bool = !isKnownUniquelyReferenced(&self.output)
            let isEmpty: Bool = self.output.unwrittenBytes == 0
            if isEmpty { self.caughtUpAt = now }
            let isOverdue: Bool = now - self.caughtUpAt >= ReplacedLogOutputs.timeout
            guard isInUse else {
                self.output.finish(discardingPending: isOverdue)
                return !isEmpty && !isOverdue
            }
            if isOverdue { self.output.dropPending() }
            return true
        }
    }

    private var entries: [Entry] = []

    package init() {}

    package var outputs: [LogOutput] { self.entries.map(\.output) }

    package mutating func add(_ output: LogOutput, now: ContinuousClock.Instant) {
        self.entries.append(Entry(output: output, caughtUpAt: now))
    }

    /// Drops overdue lines and closes unused outputs; call it periodically.
    package mutating func sweep(now: ContinuousClock.Instant) {
        for index in self.entries.indices.reversed() where !self.entries[index].sweep(now: now) {
            self.entries.remove(at: index)
        }
    }
}

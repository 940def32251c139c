/// Divides a line's byte budget among strings that do not all fit.
package enum LineTruncationBudget {
    /// The length to which strings must be truncated so that together they fit in `totalBudget`.
    ///
    /// Shorter strings stay whole.
    package static func truncationLength(for lengths: [Int], totalBudget: Int) -> Int {
        var rest = max(0, totalBudget)
        for (index, length) in lengths.sorted().enumerated() {
            let share = rest / (lengths.count - index)
            guard length <= share else { return share }
            rest -= length
        }
        return .max
    }
}

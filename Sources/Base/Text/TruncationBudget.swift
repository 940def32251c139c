/// Divides a line's byte budget among strings that do not all fit.
package enum TruncationBudget {
    /// The length to which strings must be truncated so that together they fit in `budget`.
    ///
    /// Shorter strings stay whole.
    package static func maxLength(for lengths: [Int], in budget: Int) -> Int {
        var rest = max(0, budget)
        for (index, length) in lengths.sorted().enumerated() {
            let share = rest / (lengths.count - index)
            guard length <= share else { return share }
            rest -= length
        }
        return .max
    }
}

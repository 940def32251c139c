/// Weighted sampling in constant time from 64 random or hashed bits, using Walker's alias method (Vose, 1991).
///
/// The table uses integer arithmetic, so it is identical on every node.
struct WeightedSamplingAliasTable: Sendable {
    private struct Column: Sendable {
        /// The probability that this alias table column selects its own backend instead of `alias`, as a fraction of 2^64.
        ///
        /// `.max` means always.
        var threshold: UInt64
        /// The index of the backend that is chosen instead of this column's own when the random value exceeds
        /// `threshold`.
        var alias: UInt32
    }

    private let columns: [Column]

    var isEmpty: Bool { columns.isEmpty }

    /// Builds the table in O(count).
    ///
    /// Each weight must be at least 1.
    init(weights: [Int]) {
        let total = weights.reduce(0, +)
        let count = weights.count
        // Each alias table column has a capacity of `total`, and each backend occupies `weight * count` across the
        // columns.
        var amounts = weights.map { $0 * count }
        var columns = weights.indices.map { Column(threshold: .max, alias: UInt32($0)) }
        var underfull = weights.indices.filter { amounts[$0] < total }
        var overfull = weights.indices.filter { amounts[$0] >= total }
        while let small = underfull.popLast(), let large = overfull.popLast() {
            columns[small].threshold = UInt64(total).dividingFullWidth((UInt64(amounts[small]), 0)).quotient
            columns[small].alias = UInt32(large)
            amounts[large] -= total - amounts[small]
            if amounts[large] < total { underfull.append(large) } else { overfull.append(large) }
        }
        self.columns = columns
    }

    /// Returns the index of the weight that 64 well-mixed bits select.
    ///
    /// The table must not be empty.
    func drawIndex(randomBits: UInt64) -> Int {
        let (column, fraction) = randomBits.multipliedFullWidth(by: UInt64(columns.count))
        let position = Int(truncatingIfNeeded: column)
        return fraction <= columns[position].threshold ? position : Int(columns[position].alias)
    }
}

/// Weighted sampling in constant time from 64 random or hashed bits, using Walker's alias method (Vose, 1991).
///
/// The table uses integer arithmetic, so it is identical on every node.
struct AliasTable: Sendable {
    private struct Column: Sendable {
        /// The probability of the column's primary backend, as a fraction of 2^64.
        ///
        /// `.max` means always.
        var own: UInt64
        /// The backend chosen above the threshold.
        var other: UInt32
    }

    private let columns: [Column]

    var isEmpty: Bool { columns.isEmpty }

    /// Builds the table in O(count).
    ///
    /// Each weight must be at least 1.
    init(weights: [Int]) {
        let total = weights.reduce(0, +)
        let count = weights.count
        // Each column has room for `total`; each backend fills `weight * count` of all columns.
        var amounts = weights.map { $0 * count }
        var columns = weights.indices.map { Column(own: .max, other: UInt32($0)) }
        var poor = weights.indices.filter { amounts[$0] < total }
        var rich = weights.indices.filter { amounts[$0] >= total }
        while let needy = poor.popLast(), let giver = rich.popLast() {
            columns[needy].own = UInt64(total).dividingFullWidth((UInt64(amounts[needy]), 0)).quotient
            columns[needy].other = UInt32(giver)
            amounts[giver] -= total - amounts[needy]
            if amounts[giver] < total { poor.append(giver) } else { rich.append(giver) }
        }
        self.columns = columns
    }

    /// Returns the index of the weight that 64 well-mixed bits select.
    ///
    /// The table must not be empty.
    func draw(_ bits: UInt64) -> Int {
        let (column, fraction) = bits.multipliedFullWidth(by: UInt64(columns.count))
        let position = Int(truncatingIfNeeded: column)
        return fraction <= columns[position].own ? position : Int(columns[position].other)
    }
}

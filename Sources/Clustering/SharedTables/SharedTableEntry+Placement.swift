/// A placement assigns its key to `inlineValue`, such as a backend, from `writtenAt` until `retainedUntil`.
extension SharedTableEntry {
    /// Whether the writer knowingly replaced another placement; stored in `validUntil`, which placements do not need.
    package var isMove: Bool {
        get { validUntil != 0 }
        set { validUntil = newValue ? 1 : 0 }
    }

    /// The latest move ranks highest, and without a move the earliest placement.
    private var rank: (Int, UInt64, UInt32) { isMove ? (1, writtenAt, inlineValue) : (0, ~writtenAt, inlineValue) }

    /// Returns the live placement with the higher rank, and gives it the later expiry.
    ///
    /// Members converge whatever their clocks say: ordered by expiry and then rank, the result is never below an input.
    func mergingPlacement(_ other: Self, now: UInt64) -> Self {
        var higher: Self = rank < other.rank ? other : self
        let lower: Self = rank < other.rank ? self : other
        guard higher.retainedUntil < lower.retainedUntil else { return higher }
        // A slow clock must not revive a placement that the other's writer saw expire.
        guard higher.retainedUntil > max(now, lower.writtenAt) else { return lower }
        higher.retainedUntil = lower.retainedUntil
        return higher
    }
}

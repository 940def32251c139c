/// The timer within which a suspected member must prove that it is alive.
///
/// It shrinks with each independent confirmation (Lifeguard, LHA-Suspicion).
struct Suspicion: Sendable {
    let memberSlot: Int
    let epoch: UInt64
    /// The suspected incarnation.
    var incarnation: UInt64
    /// When the member was first reported as suspect.
    var startedAt: Duration
    /// Hashes of the accusers' names.
    private(set) var accuserHashes: [UInt64]
    /// When the suspect is declared dead.
    var deadline = Duration.zero

    init(memberSlot: Int, epoch: UInt64, incarnation: UInt64, accuser: UInt64, now: Duration) {
        self.memberSlot = memberSlot
        self.epoch = epoch
        self.incarnation = incarnation
        startedAt = now
        accuserHashes = [accuser]
    }

    /// Adds an accuser's name hash.
    ///
    /// Returns false for a duplicate, or if there are already `max` confirmations.
    mutating func confirm(by accuser: UInt64, max: Int) -> Bool {
        guard accuserHashes.count <= max, !accuserHashes.contains(accuser) else { return false }
        accuserHashes.append(accuser)
        return true
    }

    /// The suspicion timeout: max - (max - min) * log(C + 1) / log(K + 1).
    ///
    /// C is the number of accusations after the first, and K the number that yields the minimum. If K is 0, the result
    /// is the minimum. The timeout is measured from the first accusation.
    static func timeout(confirmations: Int, requiredCount: Int, range: ClosedRange<Duration>) -> Duration {
        guard requiredCount > 0 else { return range.lowerBound }
        let share = Logarithm.log2(confirmations + 1) / Logarithm.log2(requiredCount + 1)
        return max(range.lowerBound, range.upperBound - (range.upperBound - range.lowerBound) * share)
    }
}

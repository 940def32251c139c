/// The timer within which a suspected member must prove that it is alive.
///
/// It shrinks with each independent confirmation (Lifeguard, LHA-Suspicion).
struct Suspicion: Sendable {
    let memberSlot: Int
    let memberEpoch: UInt64
    /// The SWIM incarnation number at which the member is suspected.
    var incarnation: UInt64
    /// When the member was first reported as suspect.
    var startedAt: Duration
    /// The name hashes of the members that suspect this member of having failed.
    private(set) var accuserHashes: [UInt64]
    /// When the suspect is declared dead.
    var deadline = Duration.zero

    init(memberSlot: Int, memberEpoch: UInt64, incarnation: UInt64, accuser: UInt64, now: Duration) {
        self.memberSlot = memberSlot
        self.memberEpoch = memberEpoch
        self.incarnation = incarnation
        startedAt = now
        accuserHashes = [accuser]
    }

    /// Records that another member, identified by its name hash, confirms the suspicion.
    ///
    /// Returns false for a duplicate, or if there are already `maxConfirmations` confirmations.
    mutating func addConfirmation(accuserHash: UInt64, maxConfirmations: Int) -> Bool {
        guard accuserHashes.count <= maxConfirmations, !accuserHashes.contains(accuserHash) else { return false }
        accuserHashes.append(accuserHash)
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

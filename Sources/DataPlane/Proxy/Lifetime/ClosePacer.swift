/// Spreads the closing of a changing number of connections evenly over a period.
///
/// Random close times would bunch, and the clients would reconnect in bursts.
struct ClosePacer {
    /// The fraction of a close that is carried over from earlier steps.
    private var credit: Double = 0

    /// Returns how many of the open connections to close in a step that takes `share` of the remaining period.
    mutating func quota(of open: Int, share: Double) -> Int {
        // n closes divide the period into n + 1 equal parts.
        self.credit += (Double(open + 1) - self.credit) * share
        let count: Int = min(open, Int(self.credit))
        self.credit -= Double(count)
        return count
    }
}

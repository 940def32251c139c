/// The flow control window for an inbound body (RFC 9113 section 5.2.3, RFC 9000 section 4.3).
///
/// The window bounds how much a stream buffers. It grows with the bytes that are forwarded per round trip, so a distant
/// sender gets a large window, and a slow receiver does not cause one.
struct StreamReceiveWindow {
    /// The initial stream window size in bytes (RFC 9113 section 6.9.2).
    static let initialSize = 65_535
    /// The receive window size in bytes that any stream may reach without reserving memory from the
    /// ``ReceiveWindowBudget``.
    static let maxSizeWithoutReservation = 262_144
    /// The target receive window size, as a multiple of the bandwidth-delay product.
    ///
    /// The headroom is needed because a sender in slow start doubles its rate in each round trip, and window updates
    /// lag by up to half a window.
    private static let bandwidthDelayMultiplier = 4.0

    private(set) var size: Int
    /// The bytes of this window that are reserved from the ``ReceiveWindowBudget``.
    private var reservedBytes = 0
    /// The body bytes forwarded in the current throughput sample, which began at `sampleStartedAt`.
    private var bytesForwardedInSample = 0
    private var sampleStartedAt: UInt64?

    init(size: Int) { self.size = size }

    /// Counts forwarded body bytes, and returns the resulting change in the receive window's size.
    ///
    /// The window shrinks by at most `byteCount`, because credit that the sender already has cannot be revoked.
    mutating func resize(afterConsuming byteCount: Int, in session: MultiplexedSession) -> Int {
        let previous = self.size
        self.bytesForwardedInSample += byteCount
        if let start = self.sampleStartedAt {
            self.adjustSize(elapsed: max(session.now, start) - start, maxReduction: byteCount, in: session)
        } else if self.bytesForwardedInSample >= Self.initialSize {
            self.size = max(self.size, Self.maxSizeWithoutReservation)
            (self.bytesForwardedInSample, self.sampleStartedAt) = (0, session.now)
        }
        return self.size - previous
    }

    private mutating func adjustSize(elapsed: UInt64, maxReduction: Int, in session: MultiplexedSession) {
        guard let budget = session.receiveWindowBudget, let roundTrip = session.roundTripTime, roundTrip > 0 else {
            return
        }
        let bytesPerRoundTrip =
            Double(self.bytesForwardedInSample) * Double(roundTrip) / Double(max(elapsed, roundTrip))
        if elapsed >= roundTrip { (self.bytesForwardedInSample, self.sampleStartedAt) = (0, session.now) }
        let target = min(Int(Self.bandwidthDelayMultiplier * bytesPerRoundTrip), session.maxStreamWindow)
        let change = budget.adjustReservation(
            self.reservedBytes,
            byAmountIn: -maxReduction...max(0, target - self.size)
        )
        self.reservedBytes += change
        self.size += change
    }

    /// Returns the window's reserved bytes to the ``ReceiveWindowBudget`` when its stream closes.
    mutating func releaseBudgetReservation(in session: MultiplexedSession) {
        guard self.reservedBytes > 0 else { return }
        session.receiveWindowBudget?.release(byteCount: self.reservedBytes)
        self.reservedBytes = 0
    }
}

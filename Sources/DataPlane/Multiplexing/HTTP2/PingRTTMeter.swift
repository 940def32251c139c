/// Measures the round-trip time of an HTTP/2 connection with PINGs.
///
/// A PING is sent rarely, and only after body data was received, because gRPC servers close connections that ping at
/// other times.
struct PingRTTMeter {
    private static let minBytesBetweenPings = StreamReceiveWindow.initialSize
    private static let minPingIntervalNanoseconds: UInt64 = 10_000_000_000

    /// The most recently measured round-trip time, in nanoseconds.
    private(set) var roundTripTime: UInt64?
    private var bytesSincePing = 0
    private var pingSentAt: UInt64 = 0
    /// The sequence number of the PING that has not been acknowledged yet.
    private var pendingPingSequence: Int?

    /// Counts received body bytes, and returns whether to send a PING now to measure the round-trip time.
    ///
    /// `pingSequence` is the sequence number that this PING would have.
    mutating func shouldSendPing(afterReceiving byteCount: Int, pingSequence: Int, now: UInt64) -> Bool {
        self.bytesSincePing += byteCount
        guard self.bytesSincePing >= Self.minBytesBetweenPings, self.pendingPingSequence == nil,
            self.roundTripTime == nil || now >= self.pingSentAt + Self.minPingIntervalNanoseconds
        else { return false }
        (self.bytesSincePing, self.pingSentAt, self.pendingPingSequence) = (0, now, pingSequence)
        return true
    }

    /// Handles the acknowledgement of a PING, and returns whether it completes a measurement.
    mutating func completeMeasurement(ackedPing ackedSequence: Int, now: UInt64) -> Bool {
        guard let pendingPingSequence = self.pendingPingSequence, ackedSequence >= pendingPingSequence else {
            return false
        }
        (self.roundTripTime, self.pendingPingSequence) = (max(now, self.pingSentAt) - self.pingSentAt, nil)
        return true
    }
}

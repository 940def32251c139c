import Gossip

/// Measures the round-trip time and the clock offset to one peer from the timestamps in its packets.
///
/// ``roundTrip`` and ``peerToLocalClockOffset`` follow the lowest samples and rise only slowly, so that a busy CPU
/// does not look like a slow network.
struct PeerClockEstimator {
    private(set) var roundTrip: Microseconds = 0
    /// The moving average of the round-trip time, which includes the delays of a busy peer.
    private(set) var smoothedRoundTrip: Microseconds = 0
    /// The value to add to a time on the peer's clock to convert it to the local clock.
    private(set) var peerToLocalClockOffset: Microseconds = 0
    /// The send time of this node's latest packet that the peer has confirmed by echoing its timestamp.
    private(set) var lastEchoedSendTime: Microseconds
    /// The samples of the last few seconds, which prove a longer round trip if none of them is short.
    private var window: (count: Int, shortest: Microseconds, start: Microseconds) = (0, .max, 0)
    private var lastPeerTimestamp: Microseconds = 0
    private var peerTimestampReceivedAt: Microseconds = 0

    init(now: Microseconds) { lastEchoedSendTime = now }

    /// Reads the timestamps of a packet, and returns false if a later packet has already arrived.
    @discardableResult
    mutating func observe(_ message: ConnectionSlotMessage<some ConnectionLimitWireRecord>, now: Microseconds) -> Bool {
        guard message.sentAtMicroseconds >= lastPeerTimestamp else { return false }
        let maxRise: Microseconds =
            min(now - peerTimestampReceivedAt, LimitTiming.heartbeatInterval) / 500 + 1
        let offsetSample: Microseconds = now - message.sentAtMicroseconds
        // The offset to the peer's clock can jump, because a monotonic clock stops while its host is suspended.
        let hasJumped: Bool =
            lastPeerTimestamp == 0
            || offsetSample - peerToLocalClockOffset > LimitTiming.unreachableTimeout
        peerToLocalClockOffset = hasJumped ? offsetSample : min(offsetSample, peerToLocalClockOffset + maxRise)
        (lastPeerTimestamp, peerTimestampReceivedAt) = (message.sentAtMicroseconds, now)
        guard message.echoedSentAtMicroseconds > 0, message.echoedSentAtMicroseconds <= now else { return true }
        lastEchoedSendTime = max(lastEchoedSendTime, message.echoedSentAtMicroseconds)
        let sample: Microseconds = max(0, now - message.echoedSentAtMicroseconds - message.echoDelayMicroseconds)
        smoothedRoundTrip += (min(sample, LimitTiming.heartbeatInterval) - smoothedRoundTrip) / 8
        roundTrip = min(sample, roundTrip + maxRise)
        window = (window.count + 1, min(window.shortest, sample), window.start)
        if window.count >= 20, now - window.start >= 3_000_000 {
            (roundTrip, window) = (window.shortest, (0, .max, now))
        }
        return true
    }

    func addTimestamps(_ message: inout ConnectionSlotMessage<some ConnectionLimitWireRecord>, now: Microseconds) {
        (message.sentAtMicroseconds, message.echoedSentAtMicroseconds, message.echoDelayMicroseconds) = (
            now, lastPeerTimestamp, now - peerTimestampReceivedAt
        )
    }
}

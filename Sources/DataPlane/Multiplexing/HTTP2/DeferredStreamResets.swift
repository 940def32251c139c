/// Delays RST_STREAM for streams whose response finished before their request.
///
/// An immediate reset is allowed (RFC 9113 section 8.1), but some clients, including curl 7.88, report an error if it
/// arrives in the same read as a response such as 413. So a PING follows the response, and the reset follows the PING's
/// ACK.
struct DeferredStreamResets {
    /// The streams whose RST_STREAM is delayed, each with the sequence number of the PING sent after its response.
    private var streamsAwaitingPingAck: [(stream: HTTP2Stream, ping: Int)] = []

    /// Whether a stream needs a delayed RST_STREAM because its response is sent but its request body is still arriving.
    static func needsDelayedReset(_ stream: HTTP2Stream) -> Bool {
        stream.isOutboundMessageSent && stream.inboundState == .body && !stream.isTunnel
            && stream.pendingResetCode == nil
    }

    /// Defers a stream's RST_STREAM until the PING with this sequence number is acknowledged.
    mutating func deferReset(of stream: HTTP2Stream, untilPingAck pingSequence: Int) {
        self.streamsAwaitingPingAck.append((stream, pingSequence))
    }

    /// Removes the streams whose RST_STREAM was waiting for one of the first `pingAckCount` PING ACKs, and returns those still
    /// open.
    mutating func takeStreamsToReset(pingAckCount: Int) -> [HTTP2Stream] {
        guard !self.streamsAwaitingPingAck.isEmpty else { return [] }
        let read = self.streamsAwaitingPingAck.prefix { $0.ping <= pingAckCount }.map(\.stream)
        self.streamsAwaitingPingAck.removeFirst(read.count)
        return read.filter { $0.closeErrorCode == nil && !$0.isClosedOrReset }
    }
}

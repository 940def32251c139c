/// Delays RST_STREAM for streams whose response finished before their request.
///
/// An immediate reset is allowed (RFC 9113 section 8.1), but some clients, including curl 7.88, report an error if it
/// arrives in the same read as a response such as 413. So a PING follows the response, and the reset follows the PING's
/// ACK.
struct EarlyResponseResets {
    /// Each waiting stream with the sequence number of the PING sent after its response.
    private var waitingStreams: [(stream: HTTP2Stream, ping: Int)] = []

    /// Whether a stream needs a delayed reset: its response is sent and nothing else will close it.
    static func needsDelayedReset(_ stream: HTTP2Stream) -> Bool {
        stream.isOutboundMessageSent && stream.inboundState == .body && !stream.isTunnel && stream.resetCode == nil
    }

    /// Queues a stream until this PING is acknowledged.
    mutating func add(_ stream: HTTP2Stream, after ping: Int) { self.waitingStreams.append((stream, ping)) }

    /// Removes the streams waiting for the first `pings` PINGs and returns those still open.
    mutating func takeStreamsToReset(acknowledged pings: Int) -> [HTTP2Stream] {
        guard !self.waitingStreams.isEmpty else { return [] }
        let read = self.waitingStreams.prefix { $0.ping <= pings }.map(\.stream)
        self.waitingStreams.removeFirst(read.count)
        return read.filter { $0.closeCode == nil && !$0.isFinished }
    }
}

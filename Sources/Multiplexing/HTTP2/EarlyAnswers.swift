/// Streams that are answered though their requests go on, and that are reset when the client has the answer.
///
/// A server may reset them at once (RFC 9113 section 8.1). But some clients, curl 7.88 among them, tell their user of an error
/// when the reset comes in one read with an answer such as 413. So a PING follows the answer, and its acknowledgement the reset.
struct EarlyAnswers {
    /// The streams, each with the number of the PING behind its answer.
    private var waiting: [(stream: HTTP2Stream, ping: Int)] = []

    /// Whether a stream belongs here: its answer was sent, and nothing else ends it.
    static func includes(_ stream: HTTP2Stream) -> Bool {
        stream.isSent && stream.input == .body && !stream.isTunnel && stream.resetCode == nil
    }

    /// A stream waits for the acknowledgement of this PING.
    mutating func add(_ stream: HTTP2Stream, behind ping: Int) { self.waiting.append((stream, ping)) }

    /// So many were acknowledged: returns the streams that waited for them and are still open.
    mutating func take(acknowledged pings: Int) -> [HTTP2Stream] {
        guard !self.waiting.isEmpty else { return [] }
        let read = self.waiting.prefix { $0.ping <= pings }.map(\.stream)
        self.waiting.removeFirst(read.count)
        return read.filter { $0.closeCode == nil && !$0.isOver }
    }
}

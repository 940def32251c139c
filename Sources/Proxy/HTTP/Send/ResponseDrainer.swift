import EventLoops
import HTTPWire
import NIOCore

/// Drains the body of a discarded response.
///
/// Reading a small body to its end is cheaper than opening a new connection.
final class ResponseDrainer {
    /// The largest body that is drained.
    ///
    /// Error pages are usually smaller.
    private static let maxBodySize: UInt64 = 65_536
    /// The drain timeout in nanoseconds.
    static let timeout: UInt64 = 5_000_000_000

    private var body: BodyReader
    /// An incomplete framing line of a chunked response body.
    private var partialLine = ByteBuffer()

    /// Returns nil if the connection is not keep-alive or the body is too large.
    init?(_ head: ResponseHead) {
        guard head.keepAlive else { return nil }
        self.body = BodyReader(head.framing)
        if let length = self.body.remainingContentLength, length > Self.maxBodySize { return nil }
    }

    var isComplete: Bool { self.body.isComplete }

    /// Discards more of the body.
    ///
    /// Returns false if it is too large, malformed or followed by extra bytes.
    func read(_ bytes: ByteBuffer) -> Bool {
        var bytes = bytes
        self.partialLine.writeBuffer(&bytes)
        let result = self.body.read(&self.partialLine, as: .plain) { _ in }
        self.partialLine.discardReadBytes()
        guard result != .failed, self.body.payloadBytes <= Self.maxBodySize else { return false }
        return !self.isComplete || (self.partialLine.readableBytes == 0 && !self.body.hasAmbiguousFraming)
    }
}

import EventLoops
import HTTPWire
import NIOCore

/// Drains the body of a discarded response.
///
/// Reading a small body to its end is cheaper than opening a new connection.
final class ResponseDrainer {
    /// The size in bytes of the largest discarded response body that is read to its end.
    ///
    /// Error pages are usually smaller.
    private static let maxBodySize: UInt64 = 65_536
    /// The nanoseconds allowed for reading the rest of a discarded response body.
    static let timeoutNanoseconds: UInt64 = 5_000_000_000

    private var bodyReader: BodyReader
    /// An incomplete framing line of a chunked response body.
    private var partialLine = ByteBuffer()

    /// Returns nil if the connection is not keep-alive or the body is too large.
    init?(_ head: ResponseHead) {
        guard head.keepAlive else { return nil }
        self.bodyReader = BodyReader(head.framing)
        if let length = self.bodyReader.remainingContentLength, length > Self.maxBodySize { return nil }
    }

    var isComplete: Bool { self.bodyReader.isComplete }

    /// Discards more of the body.
    ///
    /// Returns false if it is too large, malformed or followed by extra bytes.
    func tryDiscardBody(_ bytes: ByteBuffer) -> Bool {
        var bytes = bytes
        self.partialLine.writeBuffer(&bytes)
        let result = self.bodyReader.read(&self.partialLine, as: .plain) { _ in }
        self.partialLine.discardReadBytes()
        guard result != .failed, self.bodyReader.payloadBytes <= Self.maxBodySize else { return false }
        return !self.isComplete || (self.partialLine.readableBytes == 0 && !self.bodyReader.hasAmbiguousFraming)
    }
}

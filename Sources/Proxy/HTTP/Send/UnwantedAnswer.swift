import EventLoops
import HTTPWire
import NIOCore

/// The rest of an answer that is thrown away, since another backend is asked instead.
///
/// If little is left it is read to its end, so that the connection can be reused: opening another costs more than some bytes.
final class UnwantedAnswer {
    /// The most bytes of a body that are read for that; error pages are smaller.
    private static let sizeMax: UInt64 = 65_536
    /// Nanoseconds that it may take.
    static let time: UInt64 = 5_000_000_000

    private var body: BodyReader
    /// An incomplete line between two chunks.
    private var tail = ByteBuffer()

    /// Nil for an answer after which the connection cannot be kept, or that is too long.
    init?(_ head: ResponseHead) {
        guard head.keepAlive else { return nil }
        self.body = BodyReader(head.framing)
        if let length = self.body.announcedLength, length > Self.sizeMax { return nil }
    }

    var isComplete: Bool { self.body.isComplete }

    /// Reads on; false when it goes on for too long, is broken, or something else follows.
    func read(_ bytes: ByteBuffer) -> Bool {
        var bytes = bytes
        self.tail.writeBuffer(&bytes)
        let result = self.body.read(&self.tail, as: .plain) { _ in }
        self.tail.discardReadBytes()
        guard result != .failed, self.body.payloadBytes <= Self.sizeMax else { return false }
        return !self.isComplete || (self.tail.readableBytes == 0 && !self.body.isLoose)
    }
}

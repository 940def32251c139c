import EventLoops
import Files
import HTTPWire
import NIOCore
import Routing

/// The body of an answer that is a part of a file, which is sent as its client takes it.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class FileBody: @unchecked Sendable {
    /// Bytes that are sent at once, and brought into memory at once.
    private static let pieceMax = 262_144
    /// Bytes that are compressed at once.
    private static let compressedMax = 65_536
    /// Pieces after which other connections have their turn.
    private static let turnMax = 4

    private let file: OpenFile
    /// What was not sent yet.
    private var rest: Range<Int>
    /// Up to where the file was brought into memory.
    private var readEnd = 0
    private(set) var awaitsDisk = false
    /// Whose answer it is; nil before that begins.
    private var exchange: Exchange?

    init(_ file: OpenFile, _ part: Range<Int>) {
        self.file = file
        self.rest = part
    }

    /// Sends the answer's head, and the body after it.
    func begin(_ answer: RouteAnswer, for exchange: Exchange, now: UInt64) {
        exchange.skipWholeBody()
        exchange.connection.listener.metrics.countAnswer(status: answer.status)
        if exchange.method == .head { self.rest = 0..<0 }
        exchange.useExtras().file = self
        self.exchange = exchange
        let own = OwnAnswer(answer, for: exchange)
        exchange.record.status = own.status
        var head = own.bytes
        if let rules = exchange.answerRules, rules.compression != nil {
            exchange.answerBody = BodyReader(RequestFraming.length(UInt64(self.rest.count)))
            Compressing.begin(exchange, rules, &head, from: head.readerIndex)
        }
        exchange.write(head)
        self.goOn(exchange, now: now)
    }

    /// Sends what the client takes now; the exchange may be over afterwards.
    func goOn(_ exchange: Exchange, now: UInt64) {
        guard !self.awaitsDisk else { return }
        exchange.armForFile(now: now)
        let compressed = exchange.extras?.compressed
        for _ in 0..<Self.turnMax {
            // The file may have been read to its end while some of it is still to be compressed or sent.
            guard compressed?.isBusy != true else { return }
            guard !self.rest.isEmpty else { return exchange.finish(nil, now: now) }
            guard exchange.connection.isWritable else { return }
            let length = compressed == nil ? Self.pieceMax : Self.compressedMax
            let piece = self.rest.lowerBound..<min(self.rest.upperBound, self.rest.lowerBound + length)
            guard piece.upperBound <= self.readEnd || self.file.isInMemory(upTo: piece.upperBound) else {
                return self.askDisk(for: piece, exchange)
            }
            if let compressed {
                guard self.compress(piece, by: compressed, exchange) else { return }
                continue
            }
            switch exchange.connection.send(self.file, piece) {
            case .sent(let count):
                self.rest = (self.rest.lowerBound + count)..<self.rest.upperBound
                exchange.record.bytesOut &+= UInt64(count)
            case .full: return
            // The client has been told of more bytes than there are now.
            case .failed: return exchange.abort(.responseIncomplete, now: now)
            }
        }
        exchange.worker.eventLoop.execute { self.goOnLater() }
    }

    /// Compresses a piece; false where the encoder goes on later, and ends the exchange itself.
    private func compress(_ piece: Range<Int>, by compressed: CompressedBody, _ exchange: Exchange) -> Bool {
        var bytes = ByteBufferAllocator().buffer(capacity: piece.count)
        guard self.file.read(piece, into: &bytes) else {
            exchange.abort(.responseIncomplete, now: exchange.worker.now)
            return false
        }
        self.rest = piece.upperBound..<self.rest.upperBound
        compressed.add(bytes)
        if self.rest.isEmpty { compressed.inputEnded() }
        var output = ByteBuffer()
        compressed.work(into: &output)
        if output.readableBytes > 0 { exchange.write(output) }
        return !compressed.isBusy
    }

    private func askDisk(for piece: Range<Int>, _ exchange: Exchange) {
        self.awaitsDisk = true
        exchange.connection.flush()
        let file = self.file
        FileBody.wait(on: exchange.worker.eventLoop) {
            file.bringToMemory(from: piece.lowerBound, count: piece.count)
        } then: {
            self.awaitsDisk = false
            self.readEnd = piece.upperBound
            self.goOnLater()
        }
    }

    /// Goes on in a later turn of the event loop, in which the exchange may serve another request.
    private func goOnLater() {
        guard let exchange = self.exchange, exchange.extras?.file === self else { return }
        self.goOn(exchange, now: exchange.worker.now)
    }
}

import EventLoops
import Files
import HTTPWire
import NIOCore
import Routing

/// Streams a file range as a response body, with back-pressure.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class FileBody: @unchecked Sendable {
    /// The number of bytes sent or prefetched at a time.
    private static let pieceMax = 262_144
    /// The number of bytes compressed at a time.
    private static let compressedMax = 65_536
    /// The number of chunks sent before yielding to other connections.
    private static let turnMax = 4

    private let file: OpenFile
    /// The unsent file range.
    private var rest: Range<Int>
    /// The offset up to which the file has been read into the page cache.
    private var readEnd = 0
    private(set) var awaitsDisk = false
    /// Nil until the response starts.
    private var exchange: Exchange?

    init(_ file: OpenFile, _ part: Range<Int>) {
        self.file = file
        self.rest = part
    }

    /// Sends the response head and starts the body.
    func begin(_ answer: RouteResponse, for exchange: Exchange, now: UInt64) {
        exchange.skipWholeBody()
        exchange.connection.listener.metrics.countAnswer(status: answer.status)
        if exchange.method == .head { self.rest = 0..<0 }
        exchange.useExtras().file = self
        self.exchange = exchange
        let own = LocalResponse(answer, for: exchange)
        exchange.record.status = own.status
        var head = own.bytes
        if let rules = exchange.answerRules, rules.compression != nil {
            exchange.answerBody = BodyReader(RequestFraming.length(UInt64(self.rest.count)))
            CompressionFilter.begin(exchange, rules, &head, from: head.readerIndex)
        }
        exchange.write(head)
        self.goOn(exchange, now: now)
    }

    /// Sends as much as the client accepts, which may finish the exchange.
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
            // The file is now shorter than the Content-Length already sent.
            case .failed: return exchange.abort(.responseIncomplete, now: now)
            }
        }
        exchange.worker.eventLoop.execute { self.goOnLater() }
    }

    /// Compresses a chunk.
    ///
    /// Returns false if compression continues later and will finish the exchange itself.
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

    /// Resumes in a later event loop iteration, unless the exchange has been reused by then.
    private func goOnLater() {
        guard let exchange = self.exchange, exchange.extras?.file === self else { return }
        self.goOn(exchange, now: exchange.worker.now)
    }
}

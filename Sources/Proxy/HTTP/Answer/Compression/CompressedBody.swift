import Encoders
import EventLoops
import HTTPWire
import NIOCore

/// The body of one answer while it is being compressed.
///
/// What a backend has sent is flushed to the client as soon as the backend pauses. While some of it waits for a later iteration
/// of the event loop, no more is read from the backend. Confined to its event loop.
final class CompressedBody {
    /// Bytes of a stored result that are written in one iteration of the event loop.
    static let storedPartMax = 65_536

    /// Nil until there is something to compress.
    private var encoder: (any BodyEncoder)?
    /// Whether the lane counts an encoder for it; a body that has given that up is compressed in one call.
    private var isReserved = true
    private let kind: CompressionLane.Kind
    private let lane: CompressionLane
    /// The exchange whose answer it is; nil once that is over.
    private var exchange: Exchange?
    /// What was not compressed so far.
    private var waiting: [ByteBuffer] = []
    /// Nil for an answer that is not expected to come again.
    private var repeated: RepeatedBody?
    /// What is still to be sent of a stored result; nil where the encoder makes the result.
    private var storedRest: ByteBuffer?
    /// Whether the encoder may keep some of what it was given.
    private var isHeldBack = false
    /// Whether the backend has ended its connection, which may be the only sign that the body is complete.
    private var isInputOver = false
    private(set) var isWritten = false
    var isQueued = false

    /// A body in the coding that its client wants; nil where the event loop compresses too much already.
    ///
    /// `key`: See ``StoredBodies``; nil for a body that is not to be stored.
    init?(of exchange: Exchange, _ kind: CompressionLane.Kind, key: Int?, in lane: CompressionLane) {
        guard lane.reserve(kind) else { return nil }
        self.kind = kind
        self.lane = lane
        self.exchange = exchange
        self.repeated = key.flatMap { RepeatedBody(key: $0, in: lane.stored) }
    }

    /// The exchange is over, whatever became of the answer.
    func end() {
        guard self.exchange != nil else { return }
        self.exchange = nil
        self.waiting = []
        self.repeated?.end(isWhole: self.isWritten)
        self.releaseEncoder()
    }

    private func releaseEncoder() {
        if self.isReserved { self.lane.release(self.kind) }
        self.isReserved = false
        if let encoder = self.encoder.take() { self.lane.giveBack(encoder, self.kind) }
    }

    /// Whether there is work left, so that the backend has to wait, and the exchange cannot end.
    var isBusy: Bool { !self.waiting.isEmpty || (self.isComplete && !self.isWritten) }

    private var isComplete: Bool { self.isInputOver || self.exchange?.answerBody.isComplete == true }

    // MARK: Input

    /// Takes a piece of the payload.
    func add(_ piece: ByteBuffer) {
        if self.repeated?.add(piece, waiting: &self.waiting) == nil { self.waiting.append(piece) }
    }

    /// Compresses what is there, as far as this iteration of the event loop allows; the rest follows in later ones.
    func work(into output: inout ByteBuffer) {
        guard !self.isWritten else { return }
        if self.isComplete, self.storedRest == nil { self.storedRest = self.repeated?.result(waiting: &self.waiting) }
        guard self.storedRest == nil else { return self.writeStored(to: &output) }
        guard self.waiting.isEmpty || self.lane.room(for: self.kind) > 0 else { return self.awaitTurn() }
        var isEnded = false
        while var piece = self.waiting.first {
            let room = self.isReserved ? self.lane.room(for: self.kind) : .max
            guard room > 0, let part = piece.readSlice(length: min(room, piece.readableBytes)) else {
                self.lane.enqueue(self)
                return
            }
            if piece.readableBytes > 0 { self.waiting[0] = piece } else { self.waiting.removeFirst() }
            // An encoder that is told of the end with the last bytes need not copy them into its window.
            isEnded = self.waiting.isEmpty && self.isComplete
            self.write(part, isEnded ? .end : .more, to: &output)
            self.lane.spend(part.readableBytes, by: self.kind)
        }
        guard self.isComplete else { return }
        if !isEnded { self.write(ByteBuffer(), .end, to: &output) }
        self.writeEnd(to: &output)
    }

    /// Waits for a later iteration.
    ///
    /// A small body that is all there needs an encoder only for one call, so it leaves its reservation to others. Otherwise a few
    /// hundred clients would use up the memory for encoders just by waiting, and further answers would not be compressed.
    private func awaitTurn() {
        if self.isReserved, self.encoder == nil, self.isComplete,
            self.waiting.reduce(0, { $0 + $1.readableBytes }) <= self.kind.bytesInTurn
        {
            self.releaseEncoder()
        }
        self.lane.enqueue(self)
    }

    /// Writes the next part of a stored result: a client that does not read must not get all of it queued.
    private func writeStored(to output: inout ByteBuffer) {
        let rest = self.storedRest?.readableBytes ?? 0
        guard let part = self.storedRest?.readSlice(length: min(rest, Self.storedPartMax)) else { return }
        Self.write(chunk: part, to: &output)
        if part.readableBytes < rest { self.lane.enqueue(self) } else { self.writeEnd(to: &output) }
    }

    private func writeEnd(to output: inout ByteBuffer) {
        output.writeImmutableBuffer(BodyReader.lastChunk)
        self.isWritten = true
        // The next answer of this round takes the same encoder, before this one is sent.
        self.releaseEncoder()
    }

    /// The backend pauses: flushes all that it has sent to the client.
    func backendPaused() {
        var output = ByteBuffer()
        self.flush(into: &output)
        if output.readableBytes > 0 { self.exchange?.write(output) }
    }

    private func flush(into output: inout ByteBuffer) {
        guard self.isHeldBack, self.waiting.isEmpty, !self.isWritten else { return }
        self.write(ByteBuffer(), .flush, to: &output)
    }

    /// Nothing follows what was added.
    func inputEnded() { self.isInputOver = true }

    /// The backend has ended its connection, either to mark the answer's end or after the whole answer.
    func backendEnded() {
        self.isInputOver = true
        self.lane.enqueue(self)
    }

    /// Compresses some bytes and writes the result as a chunk.
    private func write(_ part: ByteBuffer, _ purpose: EncodingPurpose, to output: inout ByteBuffer) {
        let encoder = self.encoder ?? self.lane.take(self.kind)
        self.encoder = encoder
        self.lane.scratch.clear()
        part.withUnsafeReadableBytes { input in
            var rest = input
            var isDone = false
            while !isDone {
                self.lane.scratch.writeWithUnsafeMutableBytes(minimumWritableBytes: 4_096) { room in
                    let step = encoder.encode(rest, purpose, into: room)
                    rest = UnsafeRawBufferPointer(rebasing: rest[step.read...])
                    isDone = step.isDone
                    return step.written
                }
            }
        }
        self.isHeldBack = purpose == .more
        self.repeated?.note(encoded: self.lane.scratch)
        Self.write(chunk: self.lane.scratch, to: &output)
    }

    private static func write(chunk: ByteBuffer, to output: inout ByteBuffer) {
        let size = chunk.readableBytes
        // An empty chunk would mark the body's end.
        guard size > 0 else { return }
        output.writeWithUnsafeMutableBytes(minimumWritableBytes: ChunkSizeLine.lengthMax) {
            ChunkSizeLine.write(UInt64(size), into: $0)
        }
        output.writeImmutableBuffer(chunk)
        output.writeStaticString("\r\n")
    }

    // MARK: Later iterations

    /// The client can take bytes again.
    func clientResumed() { if self.isBusy { self.lane.enqueue(self) } }

    /// Compresses more of the body and queues it for the client; returns whether ``send()`` has to follow.
    func resume() -> Bool {
        // While the client takes no bytes nothing is done; ``clientResumed()`` is called when it does again.
        guard let exchange = self.exchange, exchange.connection.isWritable else { return false }
        var output = exchange.worker.answerBuffers.take()
        self.work(into: &output)
        self.flush(into: &output)
        exchange.worker.answerBuffers.giveBack(output)
        if output.readableBytes > 0 { exchange.write(output) }
        return true
    }

    /// Sends what ``resume()`` has written; afterwards the exchange may be over.
    func send() {
        guard let exchange = self.exchange else { return }
        let now = exchange.worker.now
        guard !self.isWritten else {
            let upstream = exchange.upstream
            let isClean = exchange.attempt?.tail == nil && !exchange.answerBody.isLoose
            exchange.finish(nil, isClean: isClean, now: now)
            upstream?.resumeReading()
            return
        }
        exchange.connection.flush()
        exchange.arm(now: now)
        guard exchange.isClientWritable else { return }
        exchange.upstream?.resumeReading()
        if let file = exchange.extras?.file { file.goOn(exchange, now: now) }
    }
}

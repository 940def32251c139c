import Backends
import Base
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Stores a large request body until it is complete: in memory while that suffices, and then in a ``SpoolFile``.
///
/// The payload is the file followed by the segments in memory. A segment is freed only after it was written, so a failed
/// write loses nothing. Confined to its event loop, which makes the unchecked conformance sound.
final class SpooledBody: @unchecked Sendable {
    /// The largest body that needs no disk while memory is available, sized to fit uploads from phones.
    static let maxBytesInMemory: Int = 16 << 20
    /// The number of unwritten bytes at which the client has to wait for the disk.
    private static let maxBacklog: Int = 1 << 20

    /// The exchange, or nil once it no longer needs the body.
    private(set) var exchange: Exchange?
    /// The `Content-Length`, or nil for a chunked body.
    let declaredLength: Int?
    /// The trailer lines.
    private(set) var trailers: ByteBuffer = ByteBuffer()
    private(set) var isReading: Bool = false
    var sender: SpooledBodySender = SpooledBodySender()
    private(set) var segments: BodySegments = BodySegments()
    private var file: SpoolFile?
    private var isWriting: Bool = false
    private var writeError: SpoolError?
    /// Continues a complete request that has to free its memory first.
    private var onStored: (() -> Void)?

    private init(for exchange: Exchange) {
        self.exchange = exchange
        self.declaredLength = exchange.requestBodyReader.remainingContentLength.map { Int(clamping: $0) }
    }

    /// Takes over a request's body, of which nothing has left the client connection's input yet.
    static func begin(for exchange: Exchange) -> SpooledBody {
        let (body, extras): (SpooledBody, ExchangeExtras) = (SpooledBody(for: exchange), exchange.ensureExtras())
        (extras.spooledBody, extras.bufferedBodyBytes) = (body, 0)
        // The pool may be unknown yet, so its rules for trailers are applied when the request is dispatched.
        exchange.requestBodyReader.setTrailerRules(exchange.trailerRules(keepsTrailersSeparate: true))
        return body
    }

    /// The payload bytes received so far.
    var length: Int { self.segments.range.upperBound }
    var bytesInMemory: Int { self.segments.range.count }
    private var bytesInFile: Int { self.segments.range.lowerBound }

    /// Whether the client has to wait for the disk.
    var isBackedUp: Bool {
        guard self.isWriting, let exchange = self.exchange else { return false }
        return self.bytesInMemory >= Self.maxBacklog
            || !exchange.mayBuffer(bodyBytes: self.bytesInMemory, isOptional: true)
    }

    /// Whether the request can make no progress until the disk responds.
    var isWaitingForDisk: Bool {
        self.isReading || self.onStored != nil
            || (self.exchange?.stateMachine.request == .receivingBody && self.isBackedUp)
    }

    func release() {
        self.file?.cancelWrite()
        (self.exchange, self.file, self.segments, self.onStored) = (nil, nil, BodySegments(), nil)
    }

    // MARK: Receiving

    /// Moves the client's input here, and passes its payload to `inspect`.
    ///
    /// - Returns: True if the request is complete; false if more is needed or the exchange has ended.
    func receive(maxLength: UInt64, inspect: (ByteBuffer) -> Void = { _ in }) -> Bool {
        guard let exchange = self.exchange, var input = exchange.connection.input.unprocessedBytes.take() else {
            return false
        }
        let result: BodyReader.Result = exchange.requestBodyReader.read(&input, as: .plain) { chunk in
            inspect(chunk)
            self.segments.append(chunk)
        } emitTrailer: {
            self.trailers.writeImmutableBuffer($0)
        }
        // A slice would keep all the consumed bytes in memory.
        if input.readableBytes > 0 {
            exchange.connection.input.unprocessedBytes = ByteBuffer(bytes: input.readableBytesView)
        }
        exchange.updateRequestBufferCharge()
        let now: UInt64 = exchange.worker.now
        if result == .failed || self.length > maxLength {
            exchange.respond(result == .failed ? .malformedBody : .bodyTooLarge, now: now)
        } else if result == .complete {
            exchange.stateMachine.requestEnded()
            return true
        } else if RequestBuffering.awaitMore(of: exchange, receivedBytes: UInt64(self.length), now: now) {
            self.store(for: exchange)
        }
        return false
    }

    /// Calls `next` once a complete body fits its pool's share of the request buffers, unless the request ends first.
    func whenStored(_ next: @escaping () -> Void) {
        guard let exchange = self.exchange else { return }
        exchange.updateRequestBufferCharge()
        guard !exchange.mayBuffer(bodyBytes: self.bytesInMemory) else { return next() }
        self.onStored = next
        self.store(for: exchange)
    }

    /// Writes the finished segments if the body needs the disk, and rejects the request if there is no room for it.
    private func store(for exchange: Exchange) {
        let hasRoom: Bool = self.onStored == nil && exchange.mayBuffer(bodyBytes: self.bytesInMemory)
        let isLarge: Bool = (self.declaredLength ?? self.length) > Self.maxBytesInMemory
        if let error = self.writeError {
            if !hasRoom || (isLarge && error != .noDirectory) { self.fail(error) }
            return
        }
        let needsDisk: Bool =
            isLarge || !hasRoom || self.file != nil
            || !exchange.mayBuffer(bodyBytes: self.bytesInMemory, isOptional: true)
        let finished: [ByteBuffer] = needsDisk && !self.isWriting ? self.segments.finished : []
        if !finished.isEmpty {
            let owner: UploadSpool.Owner = UploadSpool.Owner(
                client: exchange.connection.client.address?.clientNetwork,
                pool: exchange.pool?.settings.name
            )
            // A declared length only allows an early rejection. Reserving it would let idle clients take all space.
            let expectedSize: Int = self.file == nil ? self.declaredLength ?? 0 : 0
            let file: SpoolFile = self.file ?? SpoolFile(in: exchange.worker.uploadSpool, for: owner)
            (self.file, self.isWriting) = (file, true)
            file.append(finished, expectedSize: expectedSize) {
                [eventLoop = exchange.worker.eventLoop, count = finished.count] error in
                eventLoop.execute { self.writeEnded(segments: count, error) }
            }
        }
        if self.isBackedUp { exchange.extras?.uploadRateTracker?.endWaitingForClient(now: exchange.worker.now) }
    }

    private func writeEnded(segments count: Int, _ error: SpoolError?) {
        guard let exchange = self.exchange else { return }
        let (connection, now, wasBackedUp) = (exchange.connection, exchange.worker.now, self.isBackedUp)
        (self.isWriting, self.writeError) = (false, error)
        if error == nil {
            self.segments.removeFirst(count)
            exchange.updateRequestBufferCharge()
        }
        if let next = self.onStored.take() { return self.whenStored(next) }
        guard exchange.stateMachine.request == .receivingBody else { return }
        exchange.extras?.uploadRateTracker?.beginWaitingForClient(now: now)
        if wasBackedUp { connection.setDeadline(.exchange, now: now, after: exchange.bodyReadTimeout) }
        self.store(for: exchange)
        connection.resumeReading()
    }

    /// Ends the exchange with 503.
    func fail(_ error: SpoolError) {
        guard let exchange = self.exchange else { return }
        exchange.fail(exchange.recordSpoolError(error), now: exchange.worker.now)
    }

    // MARK: Reading

    /// Reads a range of the payload, and passes it to `completion` unless the exchange has ended or the read fails.
    func read(_ range: Range<Int>, then completion: @escaping (ByteBuffer, Exchange) -> Void) {
        guard let exchange = self.exchange else { return }
        var tail: ByteBuffer = ByteBuffer()
        var offset: Int = max(range.lowerBound, self.bytesInFile)
        while offset < range.upperBound, let segment = self.segments.segment(at: offset) {
            offset += tail.writeBytes(segment.readableBytesView.prefix(range.upperBound - offset))
        }
        guard !range.isEmpty, range.lowerBound < self.bytesInFile, let file = self.file else {
            return completion(tail, exchange)
        }
        self.isReading = true
        let promise: EventLoopPromise<ByteBuffer> = exchange.worker.eventLoop.makePromise()
        promise.futureResult.assumeIsolated().whenComplete { result in
            self.isReading = false
            guard let exchange = self.exchange else { return }
            switch result {
            case .success(var bytes):
                bytes.writeImmutableBuffer(tail)
                completion(bytes, exchange)
            case .failure(let error): self.fail(error as? SpoolError ?? .timeout)
            }
        }
        file.read(range.lowerBound..<min(range.upperBound, self.bytesInFile)) {
            promise.completeWith($0.mapError { $0 })
        }
    }
}

extension Exchange {
    /// Records why the body cannot be stored, and returns the reason for the response.
    func recordSpoolError(_ error: SpoolError) -> LocalResponseReason {
        self.ensureExtras().errorDetail = InvalidResponseError(error.cause)
        return .uploadStorage
    }
}

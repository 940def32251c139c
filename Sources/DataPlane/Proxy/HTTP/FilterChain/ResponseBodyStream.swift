import EventLoops
import Files
import HTTPWire
import NIOCore
import Routing

/// Produces the body of a local response incrementally.
protocol ResponseBodySource: AnyObject {
    /// The number of bytes that are still to be sent.
    var remainingLength: Int { get }
    /// Whether the response is stalled waiting for body data rather than for the client to read.
    var isWaitingForData: Bool { get }

    /// Sends as much as the client accepts, and finishes the stream after the last byte.
    func sendMore(to stream: ResponseBodyStream)
}

/// Transforms a response body into one of unknown length, possibly over several event loop iterations.
protocol ResponseBodyFilter: AnyObject {
    /// Whether the filter still has body data to process.
    ///
    /// While it does, the body's producer is paused and the exchange stays open.
    var hasPendingWork: Bool { get }
    /// The memory that the filter holds, in bytes.
    var heldBytes: Int { get }

    /// Queues body bytes without their framing.
    func add(_ chunk: ByteBuffer)
    /// Queues a trailer line.
    func addTrailer(_ line: ByteBuffer)
    /// Transforms as much of the queued body as is possible in this event loop iteration.
    func process(into output: inout ByteBuffer)
    /// Marks the end of a ``ResponseBodySource``'s bytes.
    func inputEnded()
    /// Called when the backend has no more data for now.
    func backendPaused()
    /// Called when the backend closes its connection after a complete body.
    func backendClosed()
    /// Called when the client becomes writable again.
    func clientBecameWritable()
    /// Called when the exchange ends, after which the filter must not use its stream.
    func exchangeEnded()
}

/// The output stream to the client, used by a ``ResponseBodySource`` or a ``ResponseBodyFilter``.
struct ResponseBodyStream {
    private let exchange: Exchange

    init(_ exchange: Exchange) { self.exchange = exchange }

    var worker: Worker { self.exchange.worker }
    var isWritable: Bool { self.exchange.connection.isWritable }

    var isEncrypted: Bool { self.exchange.connection.isSecure }

    /// Whether the backend has sent the whole response body.
    ///
    /// Always true for a response without a body.
    var isInputComplete: Bool { self.exchange.responseBodyReader.isComplete }

    var hasKnownLength: Bool { self.exchange.responseBodyReader.remainingContentLength != nil }

    /// Whether a supplied response has a length that its backend had not announced.
    var wasChunked: Bool { self.exchange.stats.wasChunked }

    /// The filter that transforms the body, if any.
    var filter: (any ResponseBodyFilter)? {
        get { self.exchange.extras?.bodyFilter }
        nonmutating set { self.exchange.ensureExtras().bodyFilter = newValue }
    }

    /// Whether `source` still supplies the response body.
    ///
    /// False once the exchange has ended or been reused.
    func isStillSupplied(by source: any ResponseBodySource) -> Bool {
        self.exchange.extras?.bodySource === source
    }

    /// Whether the client and the filter can take more of a ``ResponseBodySource``'s bytes.
    var acceptsInput: Bool { self.exchange.isClientWritable }

    /// Queues the next bytes of a ``ResponseBodySource`` for the client, through the filter if there is one.
    func add(_ bytes: ByteBuffer, isLast: Bool) {
        guard let filter = self.filter else { return self.write(bytes) }
        filter.add(bytes)
        if isLast { filter.inputEnded() }
        var output: ByteBuffer = ByteBuffer()
        filter.process(into: &output)
        self.write(output)
    }

    /// Queues bytes for the client.
    func write(_ bytes: ByteBuffer) { if bytes.readableBytes > 0 { self.exchange.writeToClient(bytes) } }

    /// Appends a filter's payload to `output`, with the framing that the client needs.
    func appendChunk(_ payload: ByteBuffer, to output: inout ByteBuffer) {
        self.exchange.appendChunk(payload, to: &output)
    }

    /// Appends the end of a filter's body to `output`.
    func appendLastChunk(trailers: ByteBuffer, to output: inout ByteBuffer) {
        self.exchange.appendLastChunk(trailers: trailers, to: &output)
    }

    /// Sends part of a file, without copying it where the transport allows that.
    func send(_ file: OpenFile, _ range: Range<Int>) -> Connection.SendFileResult {
        let result = self.exchange.connection.send(file, range)
        if case .sent(let count) = result { self.exchange.stats.bytesOut &+= UInt64(count) }
        return result
    }

    func flush() { self.exchange.connection.flush() }

    func restartIdleTimeout() { ExchangeTimeoutHandler.startIdleTimeout(of: self.exchange) }

    /// Flushes a body filter's deferred output, and requests more of the response body unless back-pressure applies.
    func requestMoreInput() {
        let exchange = self.exchange
        exchange.connection.flush()
        exchange.setDeadline(now: self.worker.now)
        if exchange.isClientWritable { exchange.resumeResponse() }
    }

    /// Ends the exchange after the body's last byte.
    func finish() {
        let (exchange, upstream) = (self.exchange, self.exchange.upstream)
        let isClean = exchange.attempt?.unparsedBytes == nil && !exchange.responseBodyReader.hasAmbiguousFraming
        exchange.finish(nil, isUpstreamReusable: isClean, now: self.worker.now)
        upstream?.resumeReading()
    }

    /// Ends the exchange in a way that shows the client that the body is incomplete.
    func abort() { self.exchange.abort(.responseIncomplete, now: self.worker.now) }
}

import Backends
import EventLoops
import FastCGI
import NIOCore

/// A connection to a FastCGI backend, which takes one HTTP/1.1 request and returns an HTTP/1.1 response.
///
/// PHP notices a closed connection only when it writes. So after ``close(isOrderly:)`` the socket lingers while the
/// script runs, and the ``UpstreamConnection`` keeps its slot until then.
final class FastCGIConnection: Connection, @unchecked Sendable {
    private static let continueResponse: ByteBuffer = ByteBuffer(staticString: "HTTP/1.1 100 Continue\r\n\r\n")

    private let socket: Connection
    private var request: FastCGIRequest
    private let pool: PerLoopPoolState
    private let backend: PerLoopBackendState
    /// The time allowed until the response head, and between later reads, in nanoseconds.
    private let timeouts: (response: UInt64, idle: UInt64)
    private var decoder: ResponseDecoder = ResponseDecoder(isHeadRequest: false)
    /// The body bytes that are still to be sent; nil before the head.
    private var remainingBodyBytes: Int?
    /// When the request was complete or the script last wrote, in monotonic nanoseconds.
    private var lastProgressAt: UInt64 = 0
    /// The request is sent once the socket has connected and the root is resolved, both within the connect timeout.
    private var isConnected: Bool = false
    private var isResolvingRoot: Bool = false
    private var failure: (any Error)?
    private var hasLoggedErrorOutput: Bool = false
    /// Whether nothing more is expected from the backend.
    private var isFinished: Bool = false
    private var isClosed: Bool = false

    /// Whether the connection was closed, but waits for its script.
    var isLingering: Bool { self.isClosed && !self.isFinished }

    init(_ request: FastCGIRequest, of exchange: Exchange, on socket: Connection, for upstream: UpstreamConnection) {
        (self.socket, self.request, self.pool, self.backend) = (socket, request, upstream.pool, upstream.backend)
        self.timeouts = (
            RetryHandler.responseTimeout(for: exchange, upstream.pool), exchange.idleTimeout(in: upstream.pool)
        )
        super.init()
        socket.delegate = self
        guard request.resolvesRoot(for: self.backend.shared.endpoint) else { return }
        self.isResolvingRoot = true
        self.pool.worker.filterResources.fastCGIRoots.resolve(request, for: self, on: self.pool.worker)
    }

    func rootResolved(_ root: [UInt8]) {
        (self.request.root, self.isResolvingRoot) = (root, false)
        if self.isConnected, !self.isClosed, !self.isFinished { self.delegate?.connected() }
    }

    // MARK: Writing

    /// Queues the whole request head, or a later part of the body.
    override func enqueue(_ bytes: ByteBuffer) {
        guard !self.isClosed else { return }
        if let remaining = self.remainingBodyBytes {
            self.enqueueBody(bytes, remaining: remaining)
        } else {
            self.enqueueHead(bytes)
        }
        if self.remainingBodyBytes == 0, !self.decoder.hasHead { self.lastProgressAt = self.pool.worker.now }
        self.isWritable = self.socket.isWritable
    }

    private func enqueueHead(_ bytes: ByteBuffer) {
        // Without a length, the script would get an empty body.
        guard let head = bytes.withUnsafeReadableBytes({ self.request.encode($0) }), let length = head.bodyLength else {
            return self.finish(InvalidResponseError("the request cannot be sent as FastCGI"))
        }
        let hasPathInfo: Bool = !self.request.script.pathInfo.isEmpty
        self.decoder = ResponseDecoder(isHeadRequest: head.isHeadRequest, hidesStatusPage: hasPathInfo)
        self.remainingBodyBytes = length
        self.socket.enqueue(ByteBuffer(bytes: head.records))
        if head.expectsContinue, length > 0 { self.pool.worker.scheduleResume(self) }
    }

    private func enqueueBody(_ bytes: ByteBuffer, remaining: Int) {
        guard bytes.readableBytes > 0 else { return }
        var rest: ByteBuffer = bytes
        while rest.readableBytes > 0, let part = rest.readSlice(length: min(rest.readableBytes, Record.maxContentSize))
        {
            self.socket.enqueue(ByteBuffer(integer: Record.header(.stdin, length: part.readableBytes)))
            self.socket.enqueue(part)
        }
        self.remainingBodyBytes = remaining - bytes.readableBytes
        if self.remainingBodyBytes == 0 { self.socket.enqueue(ByteBuffer(integer: Record.header(.stdin, length: 0))) }
    }

    /// Responds to `Expect: 100-continue`, which a script cannot do.
    override func becameReady(_ events: SocketEvents, now: UInt64) {
        guard !self.isClosed, !self.isFinished, !self.decoder.hasHead else { return }
        self.delegate?.received(Self.continueResponse)
        self.readCompleted()
    }

    override func flush() {
        self.socket.flush()
        self.isWritable = self.socket.isWritable
    }

    override func reserveRoom(upTo count: Int) -> Int { self.socket.reserveRoom(upTo: count) }

    override var needsFlush: Bool { self.socket.needsFlush }
    override var queuedBytes: Int { self.socket.queuedBytes }
    override var unacknowledgedBytes: Int { self.socket.unacknowledgedBytes }
    override var isPeerUnresponsive: Bool { self.socket.isPeerUnresponsive }
    override var roundTrip: Int? { self.socket.roundTrip }

    // MARK: Reading and closing

    override func read() { self.socket.read() }
    override var mayHaveMoreInput: Bool { false }

    override func endOutput() { self.close() }
    override func closeWhenSent() { self.close() }
    override func reset() { self.close(isOrderly: false) }

    override func close(isOrderly: Bool) {
        guard !self.isClosed else { return }
        self.isClosed = true
        guard isOrderly, !self.isFinished, self.remainingBodyBytes == 0, !self.pool.worker.isStopped,
            self.decoder.isComplete || !self.pool.settings.abortsOnClientHalfClose, self.socket.queuedBytes == 0
        else { return self.finish() }
        let now: UInt64 = self.pool.worker.now
        let deadline: UInt64 =
            self.lastProgressAt + (self.decoder.hasHead ? self.timeouts.idle : self.timeouts.response)
        guard deadline > now else { return self.finish() }
        self.pool.worker.timers.setDeadline(self, now: now, after: deadline - now)
        self.socket.read()
    }

    override func deadlineReached(now: UInt64) { self.finish() }

    private func finish(_ failure: (any Error)? = nil) {
        (self.isFinished, self.failure) = (true, self.failure ?? failure)
        self.socket.close()
    }

    private func logErrorOutput() {
        guard !self.hasLoggedErrorOutput, !self.decoder.errorOutput.isEmpty else { return }
        self.hasLoggedErrorOutput = true
        let text: String = String(decoding: self.decoder.errorOutput, as: UTF8.self)
        self.pool.worker.unloggedFailures.add(
            .scriptError(pool: self.pool.settings.name, backend: self.backend.shared.name),
            violatedRule:
                "\(self.request.scriptFileName.prefix(256)): \(text.last == "\n" ? text.dropLast() : text[...])"
        )
    }
}

extension FastCGIConnection: ConnectionDelegate {
    func connected() {
        self.isConnected = true
        if !self.isResolvingRoot { self.delegate?.connected() }
    }

    func received(_ bytes: ByteBuffer) {
        guard !self.isFinished else { return }
        let worker: Worker = self.pool.worker
        var output: ByteBuffer = worker.buffers.take()
        defer { worker.buffers.recycle(output) }
        output.reserveCapacity(bytes.readableBytes + 128)
        let error: FastCGIError? = bytes.withUnsafeReadableBytes { input in
            do throws(FastCGIError) {
                try self.decoder.decode(input) { output.writeBytes($0) }
                return nil
            } catch {
                return error
            }
        }
        self.logErrorOutput()
        if let error, !self.decoder.isComplete { return self.finish(InvalidResponseError(error.rawValue)) }
        let hasEnded: Bool = error != nil || self.decoder.hasEnded
        if self.isClosed {
            // A script that is writing an unwanted response is about to notice the close.
            if hasEnded || output.readableBytes > 0 && !self.decoder.isComplete { self.finish() }
            return
        }
        self.isFinished = hasEnded
        if output.readableBytes > 0 {
            self.lastProgressAt = worker.now
            if self.decoder.hasHiddenStatusPage, let exchange = (self.delegate as? UpstreamConnection)?.exchange {
                exchange.ensureExtras().errorDetail = InvalidResponseError("php-fpm's status page is not served")
            }
            self.delegate?.received(output)
        }
        if hasEnded, !self.isClosed { self.delegate?.inputEnded() }
    }

    var forwardTarget: ForwardTarget? {
        self.delegate?.forwardTarget.map { ForwardTarget($0.connection, opaqueBytes: 0) }
    }

    func readCompleted() {
        if self.isClosed { self.socket.read() } else { self.delegate?.readCompleted() }
    }

    func inputEnded() {
        guard !self.isFinished else { return }
        self.isFinished = true
        if self.isClosed { self.finish() } else { self.delegate?.inputEnded() }
    }

    func becameWritable() {
        self.isWritable = true
        if !self.isClosed { self.delegate?.becameWritable() }
    }

    func connectionEnded(_ error: (any Error)?) {
        (self.isFinished, self.isClosed) = (true, true)
        self.pool.worker.timers.remove(self)
        if self.isResolvingRoot { self.pool.worker.filterResources.fastCGIRoots.cancel(self.request, for: self) }
        self.delegate.take()?.connectionEnded(self.failure ?? error)
    }
}

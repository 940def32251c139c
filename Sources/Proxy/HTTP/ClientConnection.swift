import Certificates
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// One client connection, or one stream of HTTP/2 or HTTP/3: reads requests in their order and gives each to an ``Exchange``.
///
/// It handles bytes, flow control and its own end, and knows neither routes nor pools. Pipelined requests wait in ``input``.
/// Between two requests it holds no exchange, so that an idle connection takes little memory. `+Events` has the I/O, `+Handshake`
/// the beginning, `+Ending` the end.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class ClientConnection: TimedObject, @unchecked Sendable {
    enum DeadlinePurpose {
        /// The end of the TLS handshake.
        case handshake
        /// The next request's first byte.
        case nextRequest
        /// The rest of a request's head.
        case head
        /// The next step of the exchange, whether the client's or the backend's.
        case exchange
        /// The end of a connection that is being closed.
        case closing
    }

    /// How far the closing of the connection is.
    enum Closing {
        case no
        /// The last bytes are being written.
        case writing
        /// All is written and the client knows that no more comes; what it still sends is thrown away.
        case lingering
    }

    /// What the client has sent, and how far that was used.
    struct Input {
        /// Bytes that are not used yet: an incomplete head, a body that has no backend yet, or pipelined requests.
        var bytes: ByteBuffer?
        /// How far an incomplete head was scanned.
        var progress = HeadProgress()
        /// Whether ``bytes`` wait for something else than more bytes, such as a connection to a backend.
        var isStalled = false
        /// Whether the client has ended its sending direction.
        var isClosed = false
        /// Whether the bytes are being used at this moment.
        fileprivate var isInUse = false
        /// Whether reading is paused until more bytes can be taken.
        fileprivate var isReadHeld = false
    }

    private enum HeadResult {
        case incomplete
        case began(length: Int, Destination)
        case refused(AnswerReason)
    }

    let worker: Worker
    let listener: LoopListener
    /// Nil for a client that speaks without TLS, and for a stream.
    let tls: ClientTLS?
    /// The stream that this serves; nil for a connection of its own.
    let stream: DownstreamStream?
    /// Whether the connection is TLS; see ``client`` for whether the client speaks it.
    let isSecure: Bool
    /// Whether the connection begins with a PROXY header.
    let awaitsIntroduction: Bool
    /// The listener's trust generation when the connection was made.
    let trustGeneration: UInt32

    /// The connection under this one; nil before it begins and once it is over.
    var connection: Connection?
    var input = Input()
    /// The request under way; nil between two.
    private(set) var exchange: Exchange?
    private(set) var hasServed = false
    /// Whether the backend connection of the last request will soon be reusable; the next request waits for that.
    private var awaitsBackend = false
    /// Whether bytes can be written to the client; kept up to date by events, since asking the channel costs more.
    private(set) var isWritable = true

    /// The client of the present request; between two requests, that of the last one.
    var client = RequestClient()
    var clientAddress = ""
    /// Where requests come from when the connection's own address does not tell; nil when it does.
    var origin: ClientOrigin?
    /// The clients that were named in PROXY headers on connections to backends.
    var announced = AnnouncedClients()

    var closing = Closing.no
    /// Discards what the client sends behind its last answer; nil before that.
    var unwantedInput: UnwantedInput?
    private(set) var purpose = DeadlinePurpose.nextRequest
    /// Since when there is no request, in nanoseconds of the monotonic clock.
    var idleSince: UInt64 = 0
    /// Bytes that a slow client had not taken at the last check; -1 before the first.
    var untakenBytes = -1

    // Links of the worker's list of connections.
    var nextConnection: ClientConnection?
    unowned(unsafe) var previousConnection: ClientConnection?

    init(
        worker: Worker,
        listener: LoopListener,
        tls: ClientTLS? = nil,
        awaitsIntroduction: Bool = false,
        stream: DownstreamStream? = nil
    ) {
        self.worker = worker
        self.listener = listener
        self.tls = tls
        self.stream = stream
        self.isSecure = tls != nil || stream?.peer.tls != nil
        self.awaitsIntroduction = awaitsIntroduction
        self.trustGeneration = stream?.peer.trustGeneration ?? listener.trustGeneration
    }

    /// The client's TLS, also where this is a stream; nil without.
    var clientTLS: (any ClientSecurity)? { self.tls ?? self.stream?.peer.tls }

    /// Whether the next answer ends the connection: the node shuts down, the listener was removed, or other client certificates
    /// are trusted now.
    var isDraining: Bool {
        self.worker.isDraining || self.listener.isRemoved || self.trustGeneration != self.listener.trustGeneration
    }

    // MARK: Requests in their order

    /// Bytes of the client have come.
    func received(_ bytes: consuming ByteBuffer) {
        if self.closing != .no {
            self.discard(bytes)
            return
        }
        if self.input.bytes == nil {
            self.input.bytes = bytes
        } else {
            // Without this the buffer would grow with all that the connection ever sent.
            self.input.bytes?.discardReadBytes()
            self.input.bytes?.writeBuffer(&bytes)
        }
        if !self.input.isStalled { self.useInput() }
    }

    /// Uses what the client sent as far as possible.
    func useInput() {
        // Not reentrant: an answer of the node's own ends its exchange while this loop runs, which goes on with the next request.
        guard !self.input.isInUse else { return }
        self.input.isInUse = true
        defer { self.input.isInUse = false }
        while self.closing == .no, let available = self.input.bytes?.readableBytes, available > 0 {
            guard self.exchange?.useInput() ?? self.beginRequest() else { break }
        }
        if self.closing == .no, self.input.isClosed { self.inputClosed() }
    }

    /// Uses bytes that had to wait for something else than more bytes.
    func useStalledInput() {
        self.input.isStalled = false
        self.useInput()
        if !self.input.isInUse { self.exchange?.flushBackend() }
        self.resumeReading()
    }

    /// The exchange has a connection to a backend: forwards what has arrived of its request.
    func backendAttached() {
        if self.input.isStalled, self.exchange?.machine.request == .receivingBody {
            self.input.isStalled = false
            self.useInput()
        }
        guard !self.input.isInUse else { return }
        self.exchange?.flushBackend()
        self.resumeReading()
    }

    /// Parses a request's head and starts its exchange; false when more bytes are needed or the connection ends.
    private func beginRequest() -> Bool {
        guard self.isWritable, !self.awaitsBackend else {
            self.input.isStalled = true
            return false
        }
        guard var bytes = self.input.bytes.take() else { return false }
        let now = self.worker.now
        switch bytes.withUnsafeReadableBytes({ self.useHead($0, now: now) }) {
        case .incomplete:
            // Some clients send empty lines behind a body (RFC 9112 section 2.2): these begin no head.
            if bytes.isEmptyLines {
                self.input.progress.reset()
                return false
            }
            self.input.bytes = bytes
            if self.purpose != .head { self.arm(.head, now: now, after: self.listener.settings.headTimeout) }
            return false
        case .refused(let reason):
            self.input.bytes = bytes
            if !HTTP2Beginning.isSeen(by: self) { self.refuse(reason, bytes, now: now) }
            return false
        case .began(let length, let destination):
            bytes.moveReaderIndex(forwardBy: length)
            if bytes.readableBytes > 0 { self.input.bytes = bytes }
            self.input.progress.reset()
            self.exchange?.start(destination, now: now)
            return true
        }
    }

    private func useHead(_ raw: UnsafeRawBufferPointer, now: UInt64) -> HeadResult {
        let limits = self.listener.settings.headLimits
        guard self.input.progress.mayBeComplete(raw, limits: limits) else { return .incomplete }
        switch self.worker.parser.parseRequest(raw, limits: limits) {
        case .incomplete: return .incomplete
        case .failed(let error): return .refused(AnswerReason(error))
        case .complete(let length):
            return .began(length: length, self.takeExchange().begin(raw, now: now))
        }
    }

    /// Answers bytes that are no valid request; `head`: What there is of one.
    func refuse(_ reason: AnswerReason, _ head: ByteBuffer = ByteBuffer(), now: UInt64) {
        self.takeExchange().refuse(reason, head, now: now)
    }

    private func takeExchange() -> Exchange {
        let exchange = self.worker.takeExchange(for: self)
        self.exchange = exchange
        self.hasServed = true
        return exchange
    }

    /// Releases the exchange, which is over and may serve another connection at once.
    func leaveExchange() {
        guard let exchange = self.exchange.take() else { return }
        self.worker.giveBack(exchange)
    }

    /// Goes on after an exchange has ended.
    ///
    /// - Parameters:
    ///   - action: What becomes of the connection.
    ///   - now: The time.
    func goOn(_ action: ExchangeStateMachine.EndAction.Downstream, now: UInt64) {
        self.input.isStalled = false
        self.untakenBytes = -1
        switch action {
        case .keep:
            self.flush()
            self.idleSince = now
            self.arm(.nextRequest, now: now, after: self.listener.settings.idleTimeout)
            if self.input.bytes != nil || self.input.isClosed {
                self.useInput()
                if !self.input.isInUse { self.exchange?.flushBackend() }
            }
            self.resumeReading()
        case .close: self.closeWhenWritten(linger: false, now: now)
        case .linger: self.closeWhenWritten(linger: true, now: now)
        }
    }

    /// The backend connection of the last exchange may be kept for the next one, which is to wait for it.
    func awaitBackend() { self.awaitsBackend = true }

    /// The backend connection can be reused now, or is closed.
    func backendReturned() {
        guard self.awaitsBackend, !self.isGone else { return }
        self.awaitsBackend = false
        if self.input.isStalled, self.exchange == nil, self.closing == .no { self.useStalledInput() }
    }

    /// The client will send no more; what it sent is still answered (RFC 9112 section 9.6).
    func inputClosed() {
        self.input.isClosed = true
        switch self.closing {
        case .lingering:
            self.closeNow()
        case .writing:
            break
        case .no:
            if let exchange = self.exchange {
                exchange.clientFinished(now: self.worker.now)
            } else if !self.input.isStalled {
                // Whatever is left is a part of a head that will never be complete.
                self.closeWhenWritten(linger: false, now: self.worker.now)
            }
        }
    }

    // MARK: Flow control

    /// Whether more can be read from the client: at most one read is buffered.
    private var takesInput: Bool {
        if self.closing != .no { return true }
        if self.input.isStalled { return false }
        // A client that does not read its answers may send no more requests.
        return self.exchange?.takesInput ?? self.isWritable
    }

    /// Reads the client's next bytes, or pauses until they can be taken.
    func readOn() {
        if self.takesInput { self.read() } else { self.input.isReadHeld = true }
    }

    /// Resumes reading from the client if that was paused and more bytes can be taken now.
    func resumeReading() {
        guard self.input.isReadHeld, self.takesInput else { return }
        self.input.isReadHeld = false
        self.read()
    }

    /// The client can take bytes again, or no more for now.
    func writabilityChanged(_ isWritable: Bool) {
        self.isWritable = isWritable
        if let exchange = self.exchange, !exchange.clientWritabilityChanged(now: self.worker.now) { return }
        guard isWritable else { return }
        self.untakenBytes = -1
        if self.input.isStalled, self.exchange == nil, !self.awaitsBackend {
            self.useStalledInput()
        } else {
            self.resumeReading()
        }
    }

    /// Bytes for the client that the kernel has not taken yet; of a stream, those that wait for its window.
    var queuedBytes: Int { self.connection?.queuedBytes ?? 0 }

    // MARK: Time

    /// Sets the connection's only deadline.
    func arm(_ purpose: DeadlinePurpose, now: UInt64, after nanoseconds: UInt64) {
        // Nothing would remove a closed connection from the timer wheel again.
        guard !self.isGone else { return }
        self.purpose = purpose
        self.worker.timers.set(self, now: now, after: nanoseconds)
    }

    override func deadlineReached(now: UInt64) {
        switch self.purpose {
        case .nextRequest, .closing: if !SlowClient.isStillWriting(self, now: now) { self.closeNow() }
        case .handshake: self.endHandshake(.timeout)
        case .head: self.refuse(.headTimeout, now: now)
        case .exchange: self.exchange?.deadlineReached(now: now)
        }
    }
}

extension ByteBuffer {
    /// Whether it holds one or two empty lines and nothing else.
    fileprivate var isEmptyLines: Bool {
        let bytes = self.readableBytesView
        return bytes.elementsEqual([0x0D, 0x0A]) || bytes.elementsEqual([0x0D, 0x0A, 0x0D, 0x0A])
    }
}

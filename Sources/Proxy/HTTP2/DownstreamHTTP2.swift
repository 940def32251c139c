import EventLoops
import HTTPWire
import Multiplexing
import NIOCore

/// A client's HTTP/2 connection: the state shared by its streams, and its shutdown.
///
/// Each stream is a ``DownstreamStream`` with its own ``ClientConnection``. Confined to its event loop, which makes the
/// unchecked conformance sound.
final class DownstreamHTTP2: HTTP2Connection, MultiplexedClientConnection, StreamSessionDelegate, @unchecked Sendable {
    /// Nanoseconds the client has to read the final frames, as with an HTTP/1.1 lingering close.
    private static let endingTime: UInt64 = 5_000_000_000
    /// The linger timeout after a connection error, which ends all streams.
    private static let failedTime: UInt64 = 1_000_000_000
    /// The number of bytes discarded after the session ends before the connection is closed forcibly.
    private static let discardedMax = 1 << 20

    let peer: StreamPeer
    private var machine = GoAwayStateMachine()
    /// When the connection became idle, in monotonic nanoseconds.
    private var idleSince: UInt64
    /// The extended CONNECT streams.
    private var tunnels: [DownstreamStream] = []
    private var discardedBytes = 0
    /// Whether the connection ends because of an error.
    private var isFault = false
    /// Set while the end of a stream waits for the client to read.
    private var readingDeadline: HTTP2StallDeadline?

    /// Takes over from the ``ClientConnection`` that the connection began with.
    init(_ first: ClientConnection) {
        self.peer = StreamPeer(
            .http2,
            listener: first.listener,
            tls: first.tls,
            trustGeneration: first.trustGeneration,
            client: first.client,
            origin: first.origin
        )
        self.idleSince = first.worker.now
        super.init(first.listener.settings.http2, worker: first.worker, isSecure: first.tls != nil)
        self.session.user = self
    }

    var listener: LoopListener { self.peer.listener }
    var localPlace: ProxyProtocolHeader.AddressAndPort? { self.bytes?.localPlace }

    /// Takes over the transport.
    ///
    /// `first` holds any bytes already received.
    func begin(on bytes: Connection, after first: ByteBuffer?) {
        self.use(bytes)
        self.isReady = true
        self.worker.add(self)
        self.listener.metrics.connections += 1
        self.arm(self.listener.settings.headTimeout)
        self.flushLater()
        if self.worker.isDraining { self.drain() }
        if let first { self.received(first) }
        bytes.read()
    }

    // MARK: Streams

    func user(for stream: MessageStream) -> any MessageStreamDelegate { DownstreamStream(stream, connection: self) }

    func streamBegan(_ stream: DownstreamStream) {
        if stream.asksForProtocol { self.tunnels.append(stream) }
        self.perform(self.machine.streamBegan())
        // Drain as HTTP/1.1 does; requests in flight are still served.
        if self.peer.isOutdated { self.drain() }
    }

    func streamEnded(_ stream: DownstreamStream) {
        if stream.asksForProtocol { self.tunnels.removeAll { $0 === stream } }
        self.perform(self.machine.streamEnded())
    }

    func drain() { self.perform(self.machine.drain()) }

    // MARK: Clients that do not read

    /// Starts a read deadline if the stream's RST_STREAM is stuck behind data that the client has not read.
    func streamWasReset() {
        guard self.readingDeadline == nil, self.bytes?.isWritable == false else { return }
        let deadline = HTTP2StallDeadline(self)
        self.readingDeadline = deadline
        deadline.extend(now: self.worker.now)
    }

    private func dropReadingDeadline() {
        if let deadline = self.readingDeadline.take() { self.worker.timers.remove(deadline) }
    }

    // MARK: Closing

    private func perform(_ action: GoAwayStateMachine.Action) {
        switch action {
        case .none: break
        case .awaitRequest:
            self.idleSince = self.worker.now
            self.arm(self.listener.settings.idleTimeout)
        case .stopWaiting: self.worker.timers.clear(self)
        case .announceEnd:
            self.session.sayGoodbye(lastStream: .max)
            self.flushLater()
            self.arm(GoAwayStateMachine.announcedTime)
        case .refuse:
            self.session.refusesStreams = true
            self.session.sayGoodbye(lastStream: self.session.lastStream)
            self.flushLater()
        case .end:
            // A slow client may still be reading the last response.
            self.arm(self.listener.settings.idleTimeout)
            self.session.end(.noError)
            self.flushLater()
        case .close: self.closeNow()
        }
    }

    private func arm(_ nanoseconds: UInt64) {
        // Nothing would remove a closed connection from the timer wheel again.
        guard self.bytes != nil else { return }
        self.worker.timers.set(self, now: self.worker.now, after: nanoseconds)
    }

    /// Closes the connection when all is written and the client has had a chance to read it.
    override func sessionEnded() {
        // Unless it was asked to end, the session has detected a protocol error or abuse by the client.
        if let abuse = self.session.abuse { self.note(abuse) }
        self.isFault = self.machine.failed() == .end || (self.session.endCode ?? .noError) != .noError
        self.arm(self.isFault ? Self.failedTime : self.listener.settings.idleTimeout)
        self.bytes?.endOutput()
    }

    /// Records why the client is being disconnected, for the log.
    func note(_ abuse: ClientAbuse) {
        self.worker.abuses.add(abuse, by: self.peer)
    }

    override func outputEnded() { if !self.isFault { self.arm(Self.endingTime) } }

    func closeIfQuiet(for quiet: UInt64, now: UInt64) {
        guard self.machine.state == .serving, self.machine.streams == 0, now &- self.idleSince >= quiet,
            self.bytes?.queuedBytes == 0
        else { return }
        self.perform(self.machine.refuse())
    }

    func closeNow() {
        self.flushSession()
        self.bytes?.close()
    }

    override func deadlineReached(now: UInt64) { self.perform(self.machine.deadlinePassed()) }

    // MARK: Events of the connection

    override func received(_ bytes: ByteBuffer) {
        guard self.machine.state == .ending || self.session.isOver else {
            self.use(bytes)
            return
        }
        self.discardedBytes += bytes.readableBytes
        if self.discardedBytes > Self.discardedMax { self.closeNow() }
    }

    override func becameWritable() {
        self.dropReadingDeadline()
        super.becameWritable()
    }

    override func inputEnded() {
        self.perform(self.machine.inputClosed())
        for tunnel in self.tunnels { tunnel.connectionFinished() }
        for stream in self.session.streams { (stream.user as? DownstreamStream)?.inputClosed() }
    }

    override func connectionEnded(_ error: (any Error)?) {
        super.connectionEnded(error)
        self.dropReadingDeadline()
        self.worker.timers.remove(self)
        self.worker.remove(self)
        self.listener.metrics.connections -= 1
        self.peer.announced.drop()
    }
}

import Base
import Certificates
import EventLoops
import HTTPWire
import Multiplexing

/// A client's HTTP/3 connection: connects an ``HTTP3Session`` to its endpoint and timers, and handles shutdown.
///
/// Each stream is a ``DownstreamStream`` with its own ``ClientConnection``. Confined to its event loop.
final class DownstreamHTTP3: MultiplexedConnection, MultiplexedClientConnection, StreamSessionDelegate {
    /// Keeps the handshake address, because a migrated address is not yet validated when its first request arrives.
    let peer: StreamPeer
    let localEndpoint: ProxyProtocolHeader.AddressAndPort?
    private let endpoint: QUICEndpoint
    private let configuration: HTTP3Configuration
    private lazy var session = HTTP3Session(self.configuration, host: self, bufferPool: self.worker.frames.workspace)
    private let security = QUICClientTLS()
    /// The connection ID that the client chose for its Initial packets.
    private let initialID: ConnectionID
    private var paths: QUICClientPaths
    private var machine = GoAwayStateMachine()
    /// When the connection became idle, in monotonic nanoseconds.
    private var idleSince: UInt64 = 0
    /// The task that wakes the session, and its time.
    private var timer: (number: UInt64, time: UInt64)?
    /// The connection limit that counts this connection after its handshake.
    private var slots: ConnectionSlots?
    /// Why Apus aborted the handshake, if it did.
    private var failure: HandshakeFailure?
    private var isClosed = false

    init(
        _ configuration: HTTP3Configuration,
        initialID: ConnectionID,
        by clientPath: QUICClientPath,
        at endpoint: QUICEndpoint
    ) {
        let (listener, remote) = (endpoint.listener, clientPath.path.client.endpoint)
        let client = RequestClient(address: remote?.address, port: remote?.port ?? 0, isSecure: true)
        let origin = ClientOrigin(client, proxyHeader: nil, at: listener)
        self.peer = StreamPeer(
            .http3,
            listener: listener,
            tls: self.security,
            trustGeneration: listener.trustGeneration,
            client: origin?.peer ?? client,
            origin: origin
        )
        self.localEndpoint = clientPath.path.local.endpoint(of: endpoint.sockets.address)
        self.endpoint = endpoint
        self.configuration = configuration
        self.initialID = initialID
        self.paths = QUICClientPaths(clientPath)
        super.init(worker: endpoint.worker)
    }

    private var listener: LoopListener { self.peer.listener }

    // MARK: The handshake

    /// Processes the client's first packet.
    ///
    /// Returns false if the client must first validate its address with a Retry.
    func open(
        _ opening: QUICInitialPacket,
        _ packet: QUICPacket,
        by clientPath: QUICClientPath,
        ecn: UInt8,
        keys: QUICKeys,
        now: UInt64
    ) -> Bool {
        self.session.delegate = self
        guard clientPath.path.client.withBytes({ self.session.open(opening, from: $0, keys: keys, now: now) }) else {
            self.end()
            return true
        }
        self.receive(packet.datagram, by: clientPath, ecn: ecn, now: now)
        guard self.session.state == .needsRetry else { return true }
        self.end()
        return false
    }

    func failHandshake(_ failure: HandshakeFailure) {
        self.failure = failure
        self.closeNow()
    }

    private func establish(now: UInt64) {
        let slots = self.listener.settings.slots.connections
        self.slots = slots
        slots.acquire()
        self.endpoint.handshakeEnded(self)
        self.worker.add(self)
        self.listener.metrics.connections += 1
        self.listener.metrics.accepted &+= 1
        self.listener.metrics.handshakes &+= 1
        self.idleSince = now
        self.setDeadline(self.listener.settings.headTimeout)
        if let keys = self.endpoint.shared.keys { self.session.sendToken(keys: keys, date: WallClock.nanoseconds) }
        if self.endpoint.isDraining { self.drain() }
    }

    // MARK: Packets

    func receive(_ datagram: UnsafeRawBufferPointer, by clientPath: QUICClientPath, ecn: UInt8, now: UInt64) {
        self.paths.record(clientPath, current: RawSocketAddress(self.session.clientAddress))
        clientPath.path.client.withBytes { self.session.receive(datagram, from: $0, ecn: ecn, now: now) }
        if self.slots == nil, self.session.isEstablished, self.session.state == .open { self.establish(now: now) }
        self.flushLater()
    }

    override var hasOutput: Bool { self.session.hasOutput }

    override func flushSession() {
        guard !self.isClosed else { return }
        // Frames written now are included in this flush.
        self.isFlushDue = true
        if self.session.state == .open { self.session.readComplete() }
        self.isFlushDue = false
        let hasMore = self.session.produce(into: self, now: self.worker.now)
        guard self.session.state == .open else { return self.end() }
        self.session.dispatchEvents()
        if hasMore { self.worker.continueSoon(self) } else { self.setTimer() }
    }

    override func becameReady(_ events: SocketEvents, now: UInt64) { self.flushLater() }

    /// Only moves the timer earlier, since a spurious wakeup is cheaper than rescheduling for each packet.
    private func setTimer() {
        let time = self.session.nextDeadline
        guard !self.isClosed, time < self.timer?.time ?? .max else { return }
        self.cancelTimer()
        let number = self.worker.sockets.setTimer(at: time) {
            self.timer = nil
            self.session.handleTimeout(now: self.worker.now)
            self.flushLater()
        }
        self.timer = (number, time)
    }

    private func cancelTimer() { if let timer = self.timer.take() { self.worker.sockets.cancelTimer(timer.number) } }

    // MARK: Streams

    func makeDelegate(for stream: MessageStream) -> any MessageStreamDelegate {
        DownstreamStream(stream, connection: self)
    }

    func streamBegan(_ stream: DownstreamStream) {
        self.perform(self.machine.streamBegan())
        if self.machine.streams == 1 { self.session.keepAlive(true) }
        if self.peer.shouldDrain { self.drain() }
    }

    func streamEnded(_ stream: DownstreamStream) {
        self.perform(self.machine.streamEnded())
        if self.machine.streams == 0 { self.session.keepAlive(false) }
    }

    /// Does nothing, since QUIC resets are not blocked by other streams' data.
    func streamWasReset() {}

    // MARK: Closing

    func drain() { if self.slots != nil { self.perform(self.machine.drain()) } }

    func closeIfIdle(for quiet: UInt64, now: UInt64) {
        guard self.machine.state == .serving, self.machine.streams == 0, now &- self.idleSince >= quiet else { return }
        self.perform(self.machine.refuseNewStreams())
    }

    func closeNow() {
        self.session.end(.noError)
        self.flushSession()
    }

    override func deadlineReached(now: UInt64) { self.perform(self.machine.deadlinePassed()) }

    private func perform(_ action: GoAwayStateMachine.Action) {
        switch action {
        case .none: return
        case .awaitRequest:
            self.idleSince = self.worker.now
            return self.setDeadline(self.listener.settings.idleTimeout)
        case .cancelIdleTimer: return self.worker.timers.clear(self)
        case .sendGoAway:
            self.session.sendGoAway(isFinal: false)
            self.setDeadline(GoAwayStateMachine.goAwayGracePeriod)
        case .sendFinalGoAway:
            self.session.rejectsNewStreams = true
            self.session.sendGoAway(isFinal: true)
        // Streams end only once their responses are acknowledged, so no data is in flight.
        case .end, .close: self.session.end(.noError)
        }
        self.flushLater()
    }

    private func setDeadline(_ nanoseconds: UInt64) {
        // Nothing would remove a closed connection from the timer wheel again.
        if !self.isClosed { self.worker.timers.set(self, now: self.worker.now, after: nanoseconds) }
    }

    /// Discards the connection immediately.
    ///
    /// A client that missed the final packet gets a stateless reset.
    private func end() {
        guard !self.isClosed else { return }
        self.isClosed = true
        self.worker.sockets.retainForIteration(self)
        self.session.connectionEnded()
        self.cancelTimer()
        self.worker.timers.remove(self)
        for id in self.session.ids + [self.initialID] { self.endpoint.retire(id) }
        if let abuse = self.session.abuse { self.worker.abuses.add(abuse, by: self.peer) }
        if let slots = self.slots {
            slots.release()
            self.worker.remove(self)
            self.listener.metrics.connections -= 1
            self.peer.perClientUpstreams.closeAll()
        } else {
            self.endpoint.handshakeEnded(self)
            if let failure = self.handshakeFailure {
                self.listener.metrics.handshakeFailures[Int(failure.rawValue)] &+= 1
            }
        }
        self.endpoint.closeIfDrained()
    }

    /// Why the handshake failed, or nil if the client was sent a Retry.
    private var handshakeFailure: HandshakeFailure? {
        switch self.session.state {
        case .needsRetry: nil
        case .timedOut: .timeout
        case .closed: self.failure ?? .malformed
        case .closedByPeer: .alert
        case .open, .closing: .malformed
        }
    }
}

extension DownstreamHTTP3: QUICSessionDelegate {
    func issueID() -> (id: ConnectionID, key: QUICKeys.Key)? {
        guard let key = self.endpoint.shared.keys?.current else { return nil }
        return (self.endpoint.issueID(for: self, key: key), key)
    }

    func retire(_ id: ConnectionID) { self.endpoint.retire(id) }

    func identity(for name: String?) -> QUICIdentity? {
        let identity = self.listener.settings.tls.flatMap { self.endpoint.identities.identity(for: name, of: $0) }
        if identity == nil { self.failure = .unknownName }
        return identity
    }

    func accepts(name: String?, certificates: [[UInt8]]) -> Bool {
        guard let tls = self.listener.settings.tls else { return false }
        self.failure =
            self.endpoint.hasCapacity
            ? self.security.establish(name: name, certificates: certificates, by: tls) : .limit
        return self.failure == nil
    }
}

extension DownstreamHTTP3: PacketSink {
    var packetBuffer: UnsafeMutableRawPointer { self.worker.packets.buffer }

    func send(_ count: Int, to address: UnsafeRawBufferPointer, ecn: UInt8) {
        if let clientPath = self.paths.path(to: RawSocketAddress(address)) {
            self.endpoint.send(count, by: clientPath, ecn: ecn)
        }
    }
}

import Base
import EventLoops
import HTTPWire
import Multiplexing
import TLS

/// A client's HTTP/3 connection: connects an ``HTTP3Session`` to its endpoint and timers, and handles shutdown.
///
/// Each stream is a ``DownstreamStream`` with its own ``ClientConnection``. Confined to its event loop.
final class DownstreamHTTP3Connection: MultiplexedConnection, MultiplexedClientConnection, StreamDelegateFactory {
    /// The client's TLS details and its last validated IP address.
    let clientInfo: MultiplexedClientInfo
    let localEndpoint: ProxyProtocolHeader.AddressAndPort?
    private let endpoint: QUICEndpoint
    private let configuration: HTTP3Configuration
    private lazy var session = HTTP3Session(
        self.configuration,
        quicDelegate: self,
        bufferPool: self.worker.http2Buffers.headerBufferPool
    )
    private let clientTLS = QUICClientTLSInfo()
    /// The connection ID that the client chose for its Initial packets.
    private let initialConnectionID: ConnectionID
    private var networkPaths: RecentQUICNetworkPaths
    private var validatedAddress: RawSocketAddress
    /// Whether the latest datagram came from an IP address that the client has not proved to be its own.
    private var isSourceUnvalidated: Bool = false
    /// The requests from such addresses, which neither the old nor the new address may authorize yet.
    private var suspendedStreams: [DownstreamStream] = []
    private var stateMachine = GoAwayStateMachine()
    /// When the connection became idle, in monotonic nanoseconds.
    private var idleSince: UInt64 = 0
    /// The ID and expiry time of the QUIC session's pending timer.
    private var quicTimer: (number: UInt64, time: UInt64)?
    /// The listener's connection limit, which this connection counts against once its handshake completes.
    private var connectionLimiter: ListenerConnectionLimiter?
    /// Why Apus aborted the handshake, if it did.
    private var handshakeAbortReason: TLSHandshakeFailure?
    private var isClosed = false

    init(
        _ configuration: HTTP3Configuration,
        initialConnectionID: ConnectionID,
        via clientPath: QUICNetworkPath,
        at endpoint: QUICEndpoint
    ) {
        let (listener, remote) = (endpoint.listener, clientPath.addressPair.client.endpoint)
        let client = EffectiveClientInfo(address: remote?.address, port: remote?.port ?? 0, isSecure: true)
        let origin = ProxiedClientInfo(client, proxyHeader: nil, at: listener)
        self.clientInfo = MultiplexedClientInfo(
            .http3,
            listener: listener,
            tls: self.clientTLS,
            clientCAGeneration: listener.clientCAGeneration,
            client: origin?.sender ?? client,
            proxiedClient: origin
        )
        self.localEndpoint = clientPath.addressPair.local.addressAndPort(onSocketBoundTo: endpoint.sockets.address)
        self.endpoint = endpoint
        self.configuration = configuration
        self.initialConnectionID = initialConnectionID
        self.networkPaths = RecentQUICNetworkPaths(clientPath)
        self.validatedAddress = clientPath.addressPair.client
        super.init(worker: endpoint.worker)
    }

    var hasRequestInFlight: Bool { self.stateMachine.streamCount > 0 }

    // MARK: The handshake

    /// Processes the client's first packet.
    ///
    /// Returns false if the client must first validate its address with a Retry.
    func acceptInitialPacket(
        _ initialPacket: QUICInitialPacket,
        _ packet: QUICPacket,
        via clientPath: QUICNetworkPath,
        ecn: UInt8,
        keys: QUICKeys,
        now: UInt64
    ) -> Bool {
        self.session.delegate = self
        self.session.receiveWindowBudget = self.worker.http2Buffers.windowBudget
        guard
            clientPath.addressPair.client.withBytes({ self.session.open(initialPacket, from: $0, keys: keys, now: now) }
            )
        else {
            self.tearDown()
            return true
        }
        self.receive(packet.datagram, via: clientPath, ecn: ecn, now: now)
        guard self.session.state == .needsRetry else { return true }
        self.tearDown()
        return false
    }

    func failHandshake(_ failure: TLSHandshakeFailure) {
        self.handshakeAbortReason = failure
        self.closeNow()
    }

    private func completeHandshake(now: UInt64) {
        let connectionSlots = self.listener.current.settings.concurrencyLimits.connectionLimiter
        self.connectionLimiter = connectionSlots
        connectionSlots.acquire()
        self.worker.unloggedFailures.addIfAtConnectionLimit(self.listener)
        self.endpoint.handshakeEnded(self)
        self.worker.clients.add(self, on: self.worker)
        self.listener.metrics.openConnections += 1
        self.listener.metrics.acceptedConnections &+= 1
        self.listener.metrics.completedTLSHandshakes &+= 1
        self.idleSince = now
        self.setDeadline(after: self.listener.current.settings.limitsAndTimeouts.requestHeadTimeout)
        if let keys = self.endpoint.sharedState.keys {
            self.session.sendAddressValidationToken(keys: keys, unixNanoseconds: WallClock.unixNanoseconds)
        }
    }

    // MARK: Packets

    func receive(_ datagram: UnsafeRawBufferPointer, via clientPath: QUICNetworkPath, ecn: UInt8, now: UInt64) {
        let source: RawSocketAddress = clientPath.addressPair.client
        let hasMoved: Bool = source != self.validatedAddress
        let hasNewIP: Bool = hasMoved && source.address != self.validatedAddress.address
        // Only drop the datagram: anyone who has seen the connection ID could have sent it.
        if hasNewIP, self.listener.rejectIfDeniedOrBanned(source.address) { return }
        self.isSourceUnvalidated = hasNewIP
        self.networkPaths.record(clientPath, activeAddress: RawSocketAddress(self.session.clientAddress))
        source.withBytes { self.session.receive(datagram, from: $0, ecn: ecn, now: now) }
        if hasMoved { self.adoptIfValidated(source) }
        if self.connectionLimiter == nil, self.session.isHandshakeComplete, self.session.state == .open {
            self.completeHandshake(now: now)
        }
        self.scheduleFlush()
    }

    /// Applies the rules for the client's new address to its later requests (RFC 9114 section 10.10).
    private func adoptIfValidated(_ source: RawSocketAddress) {
        guard self.session.state == .open, !self.session.isValidatingPath,
            source == RawSocketAddress(self.session.clientAddress)
        else { return }
        if self.isSourceUnvalidated, let peer = source.endpoint {
            self.clientInfo.move(to: EffectiveClientInfo(address: peer.address, port: peer.port, isSecure: true))
        }
        (self.validatedAddress, self.isSourceUnvalidated) = (source, false)
    }

    private func resumeStreamsIfValidated() {
        guard self.session.state == .open, !self.isSourceUnvalidated, !self.session.isValidatingPath else { return }
        for stream in exchange(&self.suspendedStreams, with: []) { stream.resumeRequest() }
    }

    override var hasOutput: Bool { self.session.hasOutput }

    override func flushSession() {
        guard !self.isClosed else { return }
        // Set the flag so that frames written by the next call join this flush instead of scheduling another.
        self.isFlushScheduled = true
        // A request can arrive together with the client's close.
        if self.session.state == .open || self.hasClientLeft { self.session.readComplete() }
        if !self.suspendedStreams.isEmpty { self.resumeStreamsIfValidated() }
        self.isFlushScheduled = false
        let hasMore = self.session.writeOutput(into: self, now: self.worker.now)
        guard self.session.state == .open else { return self.tearDown() }
        self.session.dispatchEvents()
        if hasMore { self.worker.scheduleResume(self) } else { self.scheduleQUICTimer() }
    }

    override func becameReady(_ events: SocketEvents, now: UInt64) { self.scheduleFlush() }

    /// Schedules the QUIC timer.
    ///
    /// It is never postponed, since a spurious wakeup is cheaper than rescheduling for each packet.
    private func scheduleQUICTimer() {
        let time = self.session.nextDeadline
        guard !self.isClosed, time < self.quicTimer?.time ?? .max else { return }
        self.cancelQUICTimer()
        let number = self.worker.epollLoop.setTimer(at: time) {
            self.quicTimer = nil
            self.session.handleTimeout(now: self.worker.now)
            self.scheduleFlush()
        }
        self.quicTimer = (number, time)
    }

    private func cancelQUICTimer() {
        if let timer = self.quicTimer.take() { self.worker.epollLoop.cancelTimer(timer.number) }
    }

    // MARK: Streams

    func makeDelegate(for stream: MultiplexedHTTPStream) -> any MultiplexedHTTPStreamDelegate {
        let delegate: DownstreamStream = DownstreamStream(stream, connection: self)
        if self.isSourceUnvalidated {
            delegate.suspendRequest()
            self.suspendedStreams = self.suspendedStreams.filter(\.isSuspended) + [delegate]
        }
        return delegate
    }

    func streamBegan(_ stream: DownstreamStream) {
        self.perform(self.stateMachine.streamBegan())
        if self.stateMachine.streamCount == 1 { self.session.setKeepAlive(true) }
        if self.endpoint.isDraining || self.clientInfo.shouldDrain { self.drain() }
    }

    func streamEnded(_ stream: DownstreamStream) {
        self.perform(self.stateMachine.streamEnded())
        if self.stateMachine.streamCount == 0 { self.session.setKeepAlive(false) }
    }

    /// Does nothing.
    ///
    /// In QUIC, a stream reset never waits behind other streams' data as it can in HTTP/2.
    func streamWasReset() {}

    // MARK: Closing

    func drain() { if self.connectionLimiter != nil { self.perform(self.stateMachine.drain()) } }

    func closeIfIdle(for idleNanoseconds: UInt64, now: UInt64) {
        guard self.stateMachine.state == .serving, self.stateMachine.streamCount == 0,
            now &- self.idleSince >= idleNanoseconds
        else { return }
        self.perform(self.stateMachine.refuseNewStreams())
    }

    func closeNow() {
        self.session.closeConnection(with: .noError)
        self.flushSession()
    }

    override func deadlineReached(now: UInt64) { self.perform(self.stateMachine.deadlinePassed()) }

    private func perform(_ action: GoAwayStateMachine.Action) {
        switch action {
        case .none: return
        case .awaitRequest:
            self.idleSince = self.worker.now
            return self.setDeadline(after: self.listener.current.settings.limitsAndTimeouts.idleTimeout)
        case .cancelIdleTimer: return self.worker.timers.clearDeadline(self)
        case .sendGoAway:
            self.session.sendGoAway(isFinal: false)
            self.setDeadline(after: GoAwayStateMachine.goAwayGracePeriod)
        case .sendFinalGoAway:
            self.session.rejectsNewStreams = true
            self.session.sendGoAway(isFinal: true)
        // Closing now loses no data, because an HTTP/3 stream ends only after its response is acknowledged.
        case .end, .close: self.session.closeConnection(with: .noError)
        }
        self.scheduleFlush()
    }

    private func setDeadline(after nanoseconds: UInt64) {
        // Do not schedule a closed connection, or it would leak in the timer wheel.
        if !self.isClosed { self.worker.timers.setDeadline(self, now: self.worker.now, after: nanoseconds) }
    }

    /// Whether the client has closed or abandoned an established connection.
    private var hasClientLeft: Bool {
        self.connectionLimiter != nil && (self.session.state == .closedByPeer || self.session.state == .timedOut)
    }

    /// Discards the connection immediately.
    ///
    /// A client that missed the final packet gets a stateless reset.
    private func tearDown() {
        guard !self.isClosed else { return }
        self.isClosed = true
        self.worker.epollLoop.retainUntilIterationEnds(self)
        if self.hasClientLeft {
            for stream in self.session.streams { (stream.delegate as? DownstreamStream)?.connectionLost() }
        }
        self.session.connectionEnded()
        self.suspendedStreams = []
        self.cancelQUICTimer()
        self.worker.timers.remove(self)
        for id in self.session.connectionIDs + [self.initialConnectionID] { self.endpoint.retireConnectionID(id) }
        if let abuse = self.session.detectedAbuse { self.worker.abuseLog.add(abuse, from: self.clientInfo) }
        if let connectionSlots = self.connectionLimiter {
            connectionSlots.release()
            self.worker.clients.remove(self)
            self.listener.metrics.openConnections -= 1
            self.clientInfo.closeDedicatedUpstreams()
        } else {
            self.endpoint.handshakeEnded(self)
            if let failure = self.handshakeFailure {
                self.listener.metrics.handshakeFailuresByReason[Int(failure.rawValue)] &+= 1
            }
        }
        self.endpoint.closeIfDrained()
    }

    /// Why the handshake failed, or nil if the client was sent a Retry.
    private var handshakeFailure: TLSHandshakeFailure? {
        switch self.session.state {
        case .needsRetry: nil
        case .timedOut: .timeout
        case .closed: self.handshakeAbortReason ?? .malformed
        case .closedByPeer: .alert
        case .open, .closing: .malformed
        }
    }
}

extension DownstreamHTTP3Connection: QUICSessionDelegate {
    func issueConnectionID() -> (id: ConnectionID, key: QUICKeys.Key)? {
        guard let key = self.endpoint.sharedState.keys?.current else { return nil }
        return (self.endpoint.issueConnectionID(for: self, key: key), key)
    }

    func retireConnectionID(_ id: ConnectionID) { self.endpoint.retireConnectionID(id) }

    func selectCertificateAndKey(for serverName: String?) -> QUICIdentity? {
        let identity = self.listener.current.settings.tls.flatMap {
            self.endpoint.certificateCache.certificateAndKey(for: serverName, of: $0)
        }
        if identity == nil { self.handshakeAbortReason = .unknownName }
        return identity
    }

    func acceptsClient(serverName: String?, certificates: [[UInt8]]) -> Bool {
        guard let tls = self.listener.current.settings.tls else { return false }
        self.handshakeAbortReason =
            self.endpoint.isBelowConnectionLimits
            ? self.clientTLS.validateHandshake(serverName: serverName, certificates: certificates, using: tls) : .limit
        return self.handshakeAbortReason == nil
    }
}

extension DownstreamHTTP3Connection: QUICPacketSink {
    var packetBuffer: UnsafeMutableRawPointer { self.worker.packetSender.packetBuffer }

    func sendPacket(byteCount: Int, to address: UnsafeRawBufferPointer, ecn: UInt8) {
        if let clientPath = self.networkPaths.path(to: RawSocketAddress(address)) {
            self.endpoint.sendPacket(length: byteCount, via: clientPath, ecn: ecn)
        }
    }
}

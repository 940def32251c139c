import Backends
import Certificates
import ClientLimits
import EventLoops
import Glibc
import HTTPWire
import NIOCore
import NIOSSL
import Routing
import TLS

/// The steps before a TCP stream is routed (its preamble): a PROXY header, the ClientHello if routing needs it, and the
/// TLS handshake.
extension TCPProxyStream {
    /// Serves a client connection that has no delegate yet, once it opens.
    ///
    /// Call this on its event loop.
    static func begin(on connection: Connection, dispatcher: ConnectionDispatcher, router: TCPRouter) {
        let stream = TCPProxyStream(worker: dispatcher.worker, listener: dispatcher.listener)
        let proxySources = dispatcher.listener.current.settings.peerPolicy.proxyProtocolPeers
        stream.attachClient(connection, tls: nil)
        if !proxySources.isEmpty, proxySources.contains(stream.clientInfo.address) {
            stream.pendingPreambleSteps.append(.proxyHeader)
        }
        if router.inspectsClientHello { stream.pendingPreambleSteps.append(.hello) }
    }

    /// Adds the handlers that terminate a client's TLS, on its event loop and before the channel is active.
    ///
    /// If a PROXY header is expected, its handler must already be in the pipeline. Throws if the channel is closed.
    static func begin(
        on channel: any Channel,
        dispatcher: ConnectionDispatcher,
        router: TCPRouter,
        tls: ListenerTLS,
        expectsProxyHeader: Bool
    ) throws {
        let pipeline = channel.pipeline.syncOperations
        let stream = TCPProxyStream(worker: dispatcher.worker, listener: dispatcher.listener)
        if expectsProxyHeader { stream.pendingPreambleSteps.append(.proxyHeader) }
        if router.inspectsClientHello {
            let handler = ClientHelloHandler()
            try pipeline.addHandler(handler)
            stream.clientHelloHandler = handler
            stream.pendingPreambleSteps.append(.hello)
        }
        stream.pendingPreambleSteps.append(.handshake)
        let secured = try tls.addTLSHandlers(in: pipeline)
        stream.clientTLS = secured
        stream.clientHelloHandler?.tls = secured
        let connection = try Connection.attach(to: pipeline, tls: secured, on: dispatcher.worker.epollLoop)
        stream.attachClient(connection, tls: secured)
    }

    func attachClient(_ connection: Connection, tls: DownstreamTLSState?) {
        self.clientSide = TCPStreamSide(.client, of: self, on: connection, tls: tls)
        self.worker.tcpStreams.append(self)
        self.worker.clients.capacity.acquire()
        self.listener.metrics.openConnections += 1
        self.listener.metrics.acceptedConnections &+= 1
        self.stats.startedAt = self.worker.now
        let remote = connection.remoteEndpoint
        self.peerAddress = remote?.address
        self.clientInfo = EffectiveClientInfo(address: remote?.address, port: remote?.port ?? 0, isSecure: tls != nil)
    }

    func sideOpened(_ side: TCPStreamSide) {
        let now = self.worker.now
        switch side.side {
        case .client:
            if self.pendingPreambleSteps.first == .proxyHeader || self.admitClient(now: now) {
                self.awaitNextPreambleStep(now: now)
            }
        case .backend:
            if side.tls == nil { self.backendConnected(side, now: now) } else { self.backendTCPConnected(now: now) }
        }
    }

    // MARK: Preamble

    /// Handles bytes that arrive while the stream is not forwarding: client bytes are parsed or buffered, and backend
    /// bytes are dropped.
    func received(_ bytes: ByteBuffer, from side: TCPStreamStateMachine.Side) {
        guard side == .client, self.stateMachine.phase != .open, self.stateMachine.phase != .finished else { return }
        if self.pendingClientInput == nil {
            self.pendingClientInput = bytes
        } else {
            self.pendingClientInput?.writeImmutableBuffer(bytes)
        }
        while self.stateMachine.phase == .readingPreamble, let step = self.pendingPreambleSteps.first,
            self.tryParsePreambleStep(step)
        {}
        if self.pendingClientInput?.readableBytes == 0 { self.pendingClientInput = nil }
    }

    /// Parses one step of connection setup, such as the PROXY header or ClientHello.
    ///
    /// Returns false if the input is incomplete or invalid.
    private func tryParsePreambleStep(_ step: PreambleStep) -> Bool {
        guard let pending = self.pendingClientInput else { return false }
        switch step {
        case .proxyHeader:
            switch pending.withUnsafeReadableBytes({ ProxyProtocolHeader.parse($0) }) {
            case .incomplete:
                return false
            case .failed:
                self.listener.metrics.errorsByReason[Int(LocalResponseReason.malformedProxyHeader.rawValue)] &+= 1
                self.clientSide?.connection.close()
                return false
            case .complete(let header, let length):
                self.pendingClientInput?.moveReaderIndex(forwardBy: length)
                self.proxyHeaderReceived(header)
            }
        case .hello:
            let outcome = pending.withUnsafeReadableBytes { self.clientHelloReader.read($0) }
            guard outcome != .incomplete else { return false }
            self.received(outcome)
        case .handshake:
            return false
        }
        return true
    }

    /// Handles a PROXY header or ClientHello reported by a channel handler.
    func handleEvent(_ event: Any) {
        switch event {
        case let header as ProxyProtocolHeader: self.proxyHeaderReceived(header)
        case let outcome as ClientHelloReader.Outcome: self.received(outcome)
        default: break
        }
    }

    /// Waits for the next setup step (PROXY header, ClientHello or TLS handshake).
    ///
    /// If none is left, connects at once, since the backend may speak first.
    private func awaitNextPreambleStep(now: UInt64) {
        switch self.pendingPreambleSteps.first {
        case .hello where !self.needsClientHello:
            self.continueWithoutClientHello()
        case .proxyHeader, .hello:
            self.setDeadline(.preamble, now: now, after: self.snapshot.settings.limitsAndTimeouts.requestHeadTimeout)
        case .handshake:
            guard let tls = self.clientTLS else { break }
            self.listener.beginHandshake(tls, delegate: self)
            self.setDeadline(.preamble, now: now, after: self.snapshot.settings.tlsHandshakeLimits.timeout)
        case nil:
            self.stateMachine.preambleCompleted()
            if self.clientSlotWait == nil {
                self.findBackend(now: now)
            } else {
                self.worker.timers.clearDeadline(self)
            }
        }
    }

    /// Whether routing must read the ClientHello, which is unnecessary if a PROXY header has supplied both SNI and ALPN.
    private var needsClientHello: Bool {
        self.snapshot.settings.tcpRouter?.needsClientHello(of: self.clientInfo.address) == true
            && (self.proxyHeader?.authority == nil || self.proxyHeader?.applicationProtocol == nil)
    }

    /// Marks the PROXY header, ClientHello or TLS handshake as complete, ignoring duplicate or late reports.
    private func completePreambleStep(_ step: PreambleStep) {
        guard self.stateMachine.phase == .readingPreamble, self.pendingPreambleSteps.first == step else { return }
        self.pendingPreambleSteps.removeFirst()
        let now = self.worker.now
        if step != .proxyHeader || self.admitClient(now: now) { self.awaitNextPreambleStep(now: now) }
    }

    func proxyHeaderReceived(_ header: ProxyProtocolHeader) {
        self.proxyHeader = header
        if let source = header.endpoints?.source {
            self.clientInfo.address = source.address
            self.clientInfo.port = source.port
        }
        if header.clientUsedTLS == true { self.clientInfo.isSecure = true }
        self.completePreambleStep(.proxyHeader)
    }

    /// Handles the result of looking for a ClientHello.
    func received(_ outcome: ClientHelloReader.Outcome) {
        self.clientHelloHandler = nil
        if case .complete(let hello) = outcome { self.clientHello = hello }
        // A load balancer that terminates TLS forwards no ClientHello, but its PROXY header may carry SNI and ALPN.
        if self.clientHello == nil, let header = self.proxyHeader, let name = header.authority {
            self.clientHello = ClientHello(
                serverName: name,
                alpnProtocols: [header.applicationProtocol].compactMap(\.self)
            )
        }
        self.completePreambleStep(.hello)
    }

    func handshakeCompleted(_ side: TCPStreamSide) {
        guard let tls = side.tls, !tls.isEstablished else { return }
        if side.side == .client, !self.acceptsClientCertificate(of: tls) {
            self.failHandshake(.clientCertificate)
            return
        }
        tls.isEstablished = true
        guard side.side == .client else {
            self.backendConnected(side, now: self.worker.now)
            return
        }
        if let tls = self.clientTLS { self.listener.handshakeQueue.remove(tls) }
        self.listener.metrics.completedTLSHandshakes &+= 1
        self.completePreambleStep(.handshake)
    }

    /// Whether the client's certificate, if it was asked for one, is neither expired nor revoked.
    private func acceptsClientCertificate(of tls: TLSConnectionState) -> Bool {
        let listener = self.listener
        guard listener.stillTrusts(tls.handler.peerCertificate, since: self.clientCAGeneration) else { return false }
        guard listener.current.settings.requestsClientCertificates, let certificate = tls.handler.peerCertificate else {
            return true
        }
        return listener.current.settings.tls?.acceptsClientCertificate(certificate, at: Int(time(nil))) != false
    }

    /// Stops waiting for a TLS ClientHello and continues setting up the stream without one.
    func continueWithoutClientHello() {
        if let handler = self.clientHelloHandler { handler.stopWaiting() } else { self.received(.absent) }
    }

    /// Handles a timeout while waiting for the PROXY header, ClientHello or TLS handshake.
    ///
    /// A missing ClientHello is not an error, since in some protocols the server speaks first.
    func preambleTimedOut(now: UInt64) {
        switch self.pendingPreambleSteps.first {
        case .hello: self.continueWithoutClientHello()
        case .handshake: self.failHandshake(.timeout)
        case .proxyHeader, nil: self.end(.headTimeout)
        }
    }
}

extension TCPProxyStream: TLSHandshakeDelegate {
    func failHandshake(_ failure: TLSHandshakeFailure) {
        guard let tls = self.clientTLS, !tls.isEstablished, self.stateMachine.phase == .readingPreamble else { return }
        self.listener.endHandshake(tls, after: failure)
        // Close gracefully, since a reset could overtake the TLS alert.
        self.end(nil, sendReset: false)
    }

    func suspendHandshake(in handshakes: HeldHandshakes) {
        if let tls = self.clientTLS { self.listener.handshakeQueue.move(tls, to: handshakes) }
        self.setDeadline(.preamble, now: self.worker.now, after: HeldHandshakeHandler.connectionTimeout)
    }

    func resumeHandshake() {
        guard self.stateMachine.phase == .readingPreamble else { return }
        self.setDeadline(.preamble, now: self.worker.now, after: self.snapshot.settings.tlsHandshakeLimits.timeout)
    }

    /// Fails a handshake in progress when the client disconnects.
    func clientClosedDuringHandshake(_ error: (any Error)?) {
        guard let tls = self.clientTLS, !tls.isEstablished, self.stateMachine.phase == .readingPreamble, let error
        else {
            return
        }
        self.failHandshake(TLSHandshakeFailure(error))
    }
}

/// Per-client limits.
extension TCPProxyStream {
    /// Checks bans and limits against the real client address, and resets the connection if they reject it.
    ///
    /// Returns whether the preamble continues now.
    private func admitClient(now: UInt64) -> Bool {
        if self.proxyHeader != nil,
            self.snapshot.settings.banEnforcer?.rejectsConnection(self.clientInfo.address) == true
        {
            self.listener.metrics.errorsByReason[Int(LocalResponseReason.banned.rawValue)] &+= 1
            self.end(nil)
            return false
        }
        guard let limits = self.snapshot.settings.l4ClientLimits else { return true }
        // A downstream load balancer's own connection, such as a health check, is exempt from bans and limits.
        if let proxyHeader = self.proxyHeader, proxyHeader.endpoints == nil { return true }
        switch limits.admit(self.clientInfo.address, now: now) {
        case .unlimited:
            return true
        case .counted(let connection):
            self.clientLimitSlot = connection
            return true
        case .rejected(let reason):
            if reason == .clientLimit, let queue = limits.queue(for: self.clientInfo.address),
                let wait = ClientSlotWait(in: queue, for: ClientSlotWait.connectionTimeout, on: self.worker.eventLoop)
            {
                wait.completion = self.clientSlotWaitEnded
                self.clientSlotWait = wait
                return !self.isPreambleDeferred
            }
            self.rejectClient(reason)
            return false
        }
    }

    /// Whether nothing is read until the client has a slot, so that excess connections cost no TLS handshake.
    ///
    /// After a PROXY header, the following bytes have been read too, so only the backend connection is deferred.
    var isPreambleDeferred: Bool { self.clientSlotWait != nil && self.proxyHeader == nil }

    private func clientSlotWaitEnded(with slot: ClientConnectionSlot?) {
        let wasDeferred: Bool = self.isPreambleDeferred
        (self.clientSlotWait, self.clientLimitSlot) = (nil, slot)
        guard self.stateMachine.phase != .finished else { return }
        guard slot != nil else { return self.rejectClient(.clientLimit) }
        if wasDeferred {
            self.awaitNextPreambleStep(now: self.worker.now)
            self.clientSide?.readMore()
        } else if self.stateMachine.phase == .pickingBackend {
            self.findBackend(now: self.worker.now)
        }
    }

    private func rejectClient(_ reason: LocalResponseReason) {
        self.listener.metrics.errorsByReason[Int(reason.rawValue)] &+= 1
        self.worker.rejectedClients.addRejection(reason, from: self.clientInfo.address, onListener: self.listener.name)
        self.end(nil)
    }
}

import Backends
import Certificates
import EventLoops
import Glibc
import HTTPWire
import NIOCore
import NIOSSL
import Routing

/// The preamble of a TCP stream: a PROXY header, the ClientHello if routing needs it, and the TLS handshake.
extension TCPProxyStream {
    /// Serves a client connection that has no delegate yet, once it opens.
    ///
    /// Call this on its event loop.
    static func begin(on connection: Connection, entrance: ConnectionDispatcher, router: TCPRouter) {
        let stream = TCPProxyStream(worker: entrance.worker, listener: entrance.listener)
        let fronts = entrance.listener.settings.acceptProxy
        stream.meet(connection, tls: nil)
        if !fronts.isEmpty, fronts.contains(stream.source.address) { stream.arrivals.append(.introduction) }
        if router.looksAtHello { stream.arrivals.append(.hello) }
    }

    /// Adds the handlers that terminate a client's TLS, on its event loop and before the channel is active.
    ///
    /// If a PROXY header is expected, its handler must already be in the pipeline. Throws if the channel is closed.
    static func begin(
        on channel: any Channel,
        entrance: ConnectionDispatcher,
        router: TCPRouter,
        tls: ListenerTLS,
        awaitsIntroduction: Bool
    ) throws {
        let pipeline = channel.pipeline.syncOperations
        let stream = TCPProxyStream(worker: entrance.worker, listener: entrance.listener)
        if awaitsIntroduction { stream.arrivals.append(.introduction) }
        if router.looksAtHello {
            let handler = ClientHelloHandler()
            try pipeline.addHandler(handler)
            stream.helloHandler = handler
            stream.arrivals.append(.hello)
        }
        stream.arrivals.append(.handshake)
        let secured = try tls.begin(in: pipeline)
        stream.clientTLS = secured
        let connection = try Connection.behind(pipeline, tls: secured, on: entrance.worker.sockets)
        stream.meet(connection, tls: secured)
    }

    private func meet(_ connection: Connection, tls: ClientTLS?) {
        self.client = TCPStreamSide(.client, of: self, on: connection, tls: tls)
        self.worker.streams.append(self)
        self.worker.clients.slots.acquireAnyway()
        self.listener.metrics.connections += 1
        self.listener.metrics.accepted &+= 1
        self.record.started = self.worker.now
        let place = connection.remotePlace
        self.source = RequestClient(address: place?.address, port: place?.port ?? 0, isSecure: tls != nil)
    }

    func opened(_ side: TCPStreamSide) {
        let now = self.worker.now
        switch side.side {
        case .client: if self.arrivals.first == .introduction || self.isLetIn(now: now) { self.awaitNext(now: now) }
        case .backend: if side.tls == nil { self.connected(side, now: now) } else { self.backendAccepted(now: now) }
        }
    }

    // MARK: Preamble

    /// Handles bytes while the sides are not joined: the client's are parsed or buffered, and the backend's are
    /// dropped.
    func heard(_ bytes: ByteBuffer, from side: TCPStreamStateMachine.Side) {
        guard side == .client, self.machine.phase != .open, self.machine.phase != .over else { return }
        if self.held == nil { self.held = bytes } else { self.held?.writeImmutableBuffer(bytes) }
        while self.machine.phase == .arriving, let arrival = self.arrivals.first, self.hasArrived(arrival) {}
        if self.held?.readableBytes == 0 { self.held = nil }
    }

    /// Parses one preamble step.
    ///
    /// Returns false if it is incomplete or invalid.
    private func hasArrived(_ arrival: PreambleStep) -> Bool {
        guard let held = self.held else { return false }
        switch arrival {
        case .introduction:
            switch held.withUnsafeReadableBytes({ ProxyProtocolHeader.parse($0) }) {
            case .incomplete:
                return false
            case .failed:
                self.listener.metrics.reasons[Int(LocalResponseReason.malformedProxyHeader.rawValue)] &+= 1
                self.client?.connection.close()
                return false
            case .complete(let header, let length):
                self.held?.moveReaderIndex(forwardBy: length)
                self.introduced(header)
            }
        case .hello:
            let outcome = held.withUnsafeReadableBytes { self.helloReader.read($0) }
            guard outcome != .incomplete else { return false }
            self.heard(outcome)
        case .handshake:
            return false
        }
        return true
    }

    /// Handles a PROXY header or ClientHello reported by a channel handler.
    func told(_ event: Any) {
        switch event {
        case let header as ProxyProtocolHeader: self.introduced(header)
        case let outcome as ClientHelloReader.Outcome: self.heard(outcome)
        default: break
        }
    }

    /// Waits for the next preamble step, or connects right away if none is left, since the backend may speak first.
    private func awaitNext(now: UInt64) {
        switch self.arrivals.first {
        case .hello where !self.needsHello:
            self.giveUpHello()
        case .introduction, .hello:
            self.arm(.arrival, now: now, after: self.listener.settings.headTimeout)
        case .handshake:
            guard let tls = self.clientTLS else { break }
            self.listener.beginHandshake(tls, of: self, loops: self.worker.loopCount)
            self.arm(.arrival, now: now, after: self.listener.settings.handshakes.timeout)
        case nil:
            self.machine.arrived()
            self.findBackend(now: now)
        }
    }

    /// Whether routing needs a ClientHello because no PROXY header has supplied both SNI and ALPN.
    private var needsHello: Bool {
        self.listener.settings.streamRouter?.needsHello(of: self.source.address) == true
            && (self.introduction?.authority == nil || self.introduction?.applicationProtocol == nil)
    }

    /// Advances past a preamble step, ignoring duplicate or late ones.
    private func arrived(_ arrival: PreambleStep) {
        guard self.machine.phase == .arriving, self.arrivals.first == arrival else { return }
        self.arrivals.removeFirst()
        let now = self.worker.now
        if arrival != .introduction || self.isLetIn(now: now) { self.awaitNext(now: now) }
    }

    func introduced(_ header: ProxyProtocolHeader) {
        self.introduction = header
        if let source = header.route?.source {
            self.source.address = source.address
            self.source.port = source.port
        }
        if header.isSecure == true { self.source.isSecure = true }
        self.arrived(.introduction)
    }

    /// Handles the result of looking for a ClientHello.
    func heard(_ outcome: ClientHelloReader.Outcome) {
        self.helloHandler = nil
        if case .complete(let hello) = outcome { self.hello = hello }
        // A load balancer that terminates TLS forwards no ClientHello, but its PROXY header may carry SNI and ALPN.
        if self.hello == nil, let front = self.introduction, let name = front.authority {
            self.hello = ClientHello(serverName: name, protocols: [front.applicationProtocol].compactMap(\.self))
        }
        self.arrived(.hello)
    }

    func secured(_ side: TCPStreamSide) {
        guard let tls = side.tls, !tls.isEstablished else { return }
        if side.side == .client, !self.acceptsCertificate(of: tls) {
            self.endHandshake(.clientCertificate)
            return
        }
        tls.isEstablished = true
        guard side.side == .client else {
            self.connected(side, now: self.worker.now)
            return
        }
        if let tls = self.clientTLS { self.listener.handshakes.remove(tls) }
        self.listener.metrics.handshakes &+= 1
        self.arrived(.handshake)
    }

    /// Whether the client's certificate, if it was asked for one, is neither expired nor revoked.
    private func acceptsCertificate(of tls: TLSConnectionState) -> Bool {
        let listener = self.listener
        guard listener.settings.asksForCertificates, let certificate = tls.handler.peerCertificate else { return true }
        return listener.settings.tls?.accepts(certificate, at: Int(time(nil))) != false
    }

    /// Continues without a ClientHello.
    func giveUpHello() {
        if let handler = self.helloHandler { handler.giveUp() } else { self.heard(.absent) }
    }

    /// Handles a preamble timeout.
    ///
    /// A missing ClientHello is not an error, since the backend may speak first.
    func arrivalIsLate(now: UInt64) {
        switch self.arrivals.first {
        case .hello: self.giveUpHello()
        case .handshake: self.endHandshake(.timeout)
        case .introduction, nil: self.end(.headTimeout)
        }
    }
}

extension TCPProxyStream: HandshakeOwner {
    func endHandshake(_ failure: HandshakeFailure) {
        guard let tls = self.clientTLS, !tls.isEstablished, self.machine.phase == .arriving else { return }
        if tls.isQueued { self.listener.metrics.handshakeFailures[Int(failure.rawValue)] &+= 1 }
        self.listener.handshakes.remove(tls)
        // Close gracefully, since a reset could overtake the TLS alert.
        self.end(nil, abruptly: false)
    }

    /// Fails a handshake in progress when the client disconnects.
    func clientLeftHandshake(_ error: (any Error)?) {
        guard let tls = self.clientTLS, !tls.isEstablished, self.machine.phase == .arriving, let error else { return }
        self.endHandshake(HandshakeFailure(error))
    }
}

/// Per-client limits.
extension TCPProxyStream {
    /// Checks bans and limits against the real client address, and resets the connection if they reject it.
    private func isLetIn(now: UInt64) -> Bool {
        if self.introduction != nil, self.listener.settings.bans?.turnsAway(self.source.address) == true {
            self.listener.metrics.reasons[Int(LocalResponseReason.banned.rawValue)] &+= 1
            self.end(nil)
            return false
        }
        guard let limits = self.listener.settings.arrivalLimits else { return true }
        // A load balancer's own connection, such as a health check, is exempt.
        if let introduction = self.introduction, introduction.route == nil { return true }
        switch limits.enter(self.source.address, now: now) {
        case .free:
            return true
        case .counted(let connection):
            self.counted = connection
            return true
        case .refused(let reason):
            self.listener.metrics.reasons[Int(reason.rawValue)] &+= 1
            self.worker.refused.add(reason, by: self.source.address, at: self.listener.name)
            self.end(nil)
            return false
        }
    }
}

import Backends
import Certificates
import EventLoops
import Glibc
import HTTPWire
import NIOCore
import NIOSSL
import Routing

/// What comes before the client's own bytes: a PROXY header, the ClientHello where routes depend on it, and the handshake of a
/// listener that speaks TLS.
extension StreamConnection {
    /// Serves a client's connection from when it reports that it is open; on its event loop.
    ///
    /// - Parameters:
    ///   - connection: The connection, which has no user yet.
    ///   - entrance: Its listener on this event loop.
    ///   - router: The listener's routes.
    static func begin(on connection: Connection, entrance: Entrance, router: StreamRouter) {
        let stream = StreamConnection(worker: entrance.worker, listener: entrance.listener)
        let fronts = entrance.listener.settings.acceptProxy
        stream.meet(connection, tls: nil)
        if !fronts.isEmpty, fronts.contains(stream.source.address) { stream.arrivals.append(.introduction) }
        if router.looksAtHello { stream.arrivals.append(.hello) }
    }

    /// Adds the handlers of a client's connection whose TLS ends here; on its event loop, before it is active.
    ///
    /// - Parameters:
    ///   - channel: The connection; where a PROXY header comes, its handler is there already.
    ///   - entrance: Its listener on this event loop.
    ///   - router: The listener's routes.
    ///   - tls: The listener's TLS settings.
    ///   - awaitsIntroduction: Whether a PROXY header comes first.
    /// - Throws: What the pipeline throws when the channel is closed already.
    static func begin(
        on channel: any Channel,
        entrance: Entrance,
        router: StreamRouter,
        tls: ListenerTLS,
        awaitsIntroduction: Bool
    ) throws {
        let pipeline = channel.pipeline.syncOperations
        let stream = StreamConnection(worker: entrance.worker, listener: entrance.listener)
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
        self.client = StreamSide(.client, of: self, on: connection, tls: tls)
        self.worker.streams.append(self)
        self.worker.clients.slots.acquireAnyway()
        self.listener.metrics.connections += 1
        self.listener.metrics.accepted &+= 1
        self.record.started = self.worker.now
        let place = connection.remotePlace
        self.source = RequestClient(address: place?.address, port: place?.port ?? 0, isSecure: tls != nil)
    }

    func opened(_ side: StreamSide) {
        let now = self.worker.now
        switch side.side {
        case .client: if self.arrivals.first == .introduction || self.isLetIn(now: now) { self.awaitNext(now: now) }
        case .backend: if side.tls == nil { self.connected(side, now: now) } else { self.backendAccepted(now: now) }
        }
    }

    // MARK: What comes before the client's own bytes

    /// Bytes have come from a side while the other one is not connected: a client's are parsed, or wait for a backend; a
    /// backend's are dropped.
    func heard(_ bytes: ByteBuffer, from side: StreamStateMachine.Side) {
        guard side == .client, self.machine.phase != .open, self.machine.phase != .over else { return }
        if self.held == nil { self.held = bytes } else { self.held?.writeImmutableBuffer(bytes) }
        while self.machine.phase == .arriving, let arrival = self.arrivals.first, self.hasArrived(arrival) {}
        if self.held?.readableBytes == 0 { self.held = nil }
    }

    /// Parses what has arrived so far; false when more has to come, or nothing that comes is of use.
    private func hasArrived(_ arrival: Arrival) -> Bool {
        guard let held = self.held else { return false }
        switch arrival {
        case .introduction:
            switch held.withUnsafeReadableBytes({ ProxyHeader.parse($0) }) {
            case .incomplete:
                return false
            case .failed:
                self.listener.metrics.reasons[Int(AnswerReason.malformedProxyHeader.rawValue)] &+= 1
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

    /// A handler in front of the client's TLS reports what it has read.
    func told(_ event: Any) {
        switch event {
        case let header as ProxyHeader: self.introduced(header)
        case let outcome as ClientHelloReader.Outcome: self.heard(outcome)
        default: break
        }
    }

    /// Waits for the next part, or looks for a backend when all parts are there: the backend may be the one to send first.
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

    /// Whether the client's route depends on a ClientHello, unless a PROXY header has told both server name and protocol.
    private var needsHello: Bool {
        self.listener.settings.streamRouter?.needsHello(of: self.source.address) == true
            && (self.introduction?.authority == nil || self.introduction?.applicationProtocol == nil)
    }

    /// Notes that a part has arrived; one that came before, or too late, is ignored.
    private func arrived(_ arrival: Arrival) {
        guard self.machine.phase == .arriving, self.arrivals.first == arrival else { return }
        self.arrivals.removeFirst()
        let now = self.worker.now
        if arrival != .introduction || self.isLetIn(now: now) { self.awaitNext(now: now) }
    }

    func introduced(_ header: ProxyHeader) {
        self.introduction = header
        if let source = header.route?.source {
            self.source.address = source.address
            self.source.port = source.port
        }
        if header.isSecure == true { self.source.isSecure = true }
        self.arrived(.introduction)
    }

    /// The search for a ClientHello in the client's first bytes is over.
    func heard(_ outcome: ClientHelloReader.Outcome) {
        self.helloHandler = nil
        if case .complete(let hello) = outcome { self.hello = hello }
        // A load balancer that ends the client's TLS passes no ClientHello on, but its PROXY header may tell the same.
        if self.hello == nil, let front = self.introduction, let name = front.authority {
            self.hello = ClientHello(serverName: name, protocols: [front.applicationProtocol].compactMap(\.self))
        }
        self.arrived(.hello)
    }

    /// A side's handshake is done.
    func secured(_ side: StreamSide) {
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
    private func acceptsCertificate(of tls: SecuredConnection) -> Bool {
        let listener = self.listener
        guard listener.settings.asksForCertificates, let certificate = tls.handler.peerCertificate else { return true }
        return listener.settings.tls?.accepts(certificate, at: Int(time(nil))) != false
    }

    /// Stops waiting for a ClientHello: the client has sent none.
    func giveUpHello() {
        if let handler = self.helloHandler { handler.giveUp() } else { self.heard(.absent) }
    }

    /// The next part did not come in time; a client that sends no ClientHello may be waiting for the backend to send first.
    func arrivalIsLate(now: UInt64) {
        switch self.arrivals.first {
        case .hello: self.giveUpHello()
        case .handshake: self.endHandshake(.timeout)
        case .introduction, nil: self.end(.headTimeout)
        }
    }
}

extension StreamConnection: HandshakeOwner {
    func endHandshake(_ failure: HandshakeFailure) {
        guard let tls = self.clientTLS, !tls.isEstablished, self.machine.phase == .arriving else { return }
        if tls.isQueued { self.listener.metrics.handshakeFailures[Int(failure.rawValue)] &+= 1 }
        self.listener.handshakes.remove(tls)
        // With an orderly end, since a reset could overtake the alert.
        self.end(nil, abruptly: false)
    }

    /// The client's connection is gone, and with it the handshake if that was under way.
    func clientLeftHandshake(_ error: (any Error)?) {
        guard let tls = self.clientTLS, !tls.isEstablished, self.machine.phase == .arriving, let error else { return }
        self.endHandshake(HandshakeFailure(error))
    }
}

/// The limits on each client of a tcp listener.
extension StreamConnection {
    /// Whether the client is let in, of whom a PROXY header has told by now if there is one; else its connection is reset.
    private func isLetIn(now: UInt64) -> Bool {
        if self.introduction != nil, self.listener.settings.bans?.turnsAway(self.source.address) == true {
            self.listener.metrics.reasons[Int(AnswerReason.banned.rawValue)] &+= 1
            self.end(nil)
            return false
        }
        guard let limits = self.listener.settings.arrivalLimits else { return true }
        // A front that speaks for itself, as its health checks do, is no client.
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

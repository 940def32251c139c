import Backends
import Certificates
import EventLoops
import HTTPWire
import Multiplexing
import NIOCore

/// An HTTP/2 connection to a backend, which serves many exchanges at a time: each has an ``UpstreamStream``.
///
/// `+Opening` establishes the connection, `+Silence` handles backends that send nothing. Confined to its event loop, which makes
/// the unchecked conformance sound.
final class UpstreamHTTP2: HTTP2Connection, @unchecked Sendable {
    /// What a backend may do.
    static let configuration = HTTP2Configuration(asking: AnswerReader.limits)

    /// Owns the lane.
    let pool: LoopPool
    unowned(unsafe) let lane: HTTP2Lane
    let backend: LoopBackend
    /// Nil for a backend that speaks without TLS.
    let tls: SecuredConnection?
    /// The only host that it serves; nil where it serves all.
    let host: String?
    private var machine: UpstreamHTTP2StateMachine
    private var waiting: [any StreamOwner] = []
    /// The state of connecting; nil once the connection is established.
    var opening: UpstreamHandler.Opening?
    private var streamLimit: Int?
    /// Notes how long the backend has sent nothing.
    var silence = SilenceWatch()
    /// How many PINGs had been answered when the backend last sent something.
    var pongs = 0
    /// Whether the backend has sent nothing since the last exchange began.
    var isAnswerAwaited = false
    /// Whether the backend gets no more exchanges since it sends nothing.
    var isSilent = false
    var fault: (any Error)?

    init(lane: HTTP2Lane, pool: LoopPool, backend: LoopBackend, tls: SecuredConnection?, host: String?) {
        self.lane = lane
        self.pool = pool
        self.backend = backend
        self.tls = tls
        self.host = host
        self.machine = UpstreamHTTP2StateMachine(
            most: pool.settings.concurrentStreams,
            lastLimit: backend.streamLimit
        )
        super.init(Self.configuration, worker: pool.worker, isSecure: pool.shared.tls != nil)
    }

    /// The connection is established, and speaks HTTP/2.
    func opened() {
        // A connection that was told to take no more exchanges still serves those that it had then.
        guard self.machine.state == .connecting || !self.waiting.isEmpty, self.bytes != nil else { return }
        self.opening = nil
        self.machine.opened()
        self.isReady = true
        self.watchSilence()
        self.flushLater()
    }

    private func watchSilence() { self.worker.timers.set(self, now: self.worker.now, after: SilenceWatch.time) }

    // MARK: Streams

    /// Whether another exchange may have a stream now.
    var hasRoom: Bool { self.machine.hasRoom && self.bytes?.isWritable != false }

    /// Whether it waits for an exchange.
    var isIdle: Bool { self.machine.state == .open && self.machine.streams == 0 }

    /// Whether further exchanges may begin, as far as there is room for them.
    var takesStreams: Bool { self.machine.state == .open }

    var isOver: Bool { self.machine.state == .closed }

    /// Gives an owner a stream as soon as there is one, and not before this has returned.
    func open(for owner: any StreamOwner) {
        self.machine.streamBegan()
        self.waiting.append(owner)
        self.isAnswerAwaited = true
        guard self.isReady else { return }
        if self.machine.streams == 1 { self.watchSilence() }
        self.flushLater()
    }

    /// Removes and returns the owners that wait; the caller has to tell them.
    func takeWaiting() -> [any StreamOwner] {
        let waiting = self.waiting
        self.waiting = []
        return waiting
    }

    /// Gives the owners that wait their streams.
    override func turnBegins() {
        while self.isReady, !self.waiting.isEmpty {
            for owner in self.takeWaiting() {
                guard !self.isOver else {
                    // The connection was there, and ended before the backend had seen anything of the exchange.
                    owner.streamFailed(StreamFailure.refused)
                    continue
                }
                owner.streamOpened(UpstreamStream(connection: self), isReused: self.machine.isUsed)
            }
        }
    }

    func streamEnded() {
        let keepsIdle = !self.isSilent && self.pool.mayKeep(backend: self.backend)
        self.perform(self.machine.streamEnded(keepsIdle: keepsIdle))
        if self.host != nil, self.isIdle { self.lane.becameIdle(self) }
    }

    // MARK: The end

    /// Takes no more exchanges, and ends with those that it has.
    func leave() { self.perform(self.machine.leave()) }

    private func perform(_ action: UpstreamHTTP2StateMachine.Action) {
        switch action {
        case .none: break
        case .keep: self.worker.timers.set(self, now: self.worker.now, after: self.pool.settings.keepaliveTimeout)
        case .close: self.close()
        }
    }

    private func close() {
        self.flushSession()
        self.bytes?.close()
    }

    /// The deadline for opening the connection, the next check of a busy one, or the age limit of an idle one.
    override func deadlineReached(now: UInt64) {
        if self.opening != nil {
            self.openingIsLate(now: now)
        } else if self.machine.streams > 0 {
            self.lookAtSilence(now: now)
        } else {
            self.leave()
        }
    }

    /// The connection broke, or did not come about.
    func fail(_ error: any Error) {
        self.fault = self.fault ?? error
        self.ended()
        self.close()
    }

    /// What the backend sends is no HTTP/2, or it has ended the session.
    override func sessionEnded() { if !self.isOver { self.fail(ForeignFrames()) } }

    /// The backend does not speak HTTP/2, or not as it should.
    private struct ForeignFrames: Error {}

    /// The connection takes no more exchanges; owners that wait for a stream are told why.
    func ended() {
        self.machine.closed()
        self.lane.remove(self)
        let reason: any Error = self.isReady ? StreamFailure.refused : self.fault ?? ChannelError.eof
        for owner in self.takeWaiting() { owner.streamFailed(reason) }
    }

    // MARK: Events of the connection

    override func connected() { self.accepted() }

    override func secured(_ agreed: String?) { self.agreed(on: agreed) }

    override func inputEnded() {
        // Owners that wait must not get a stream in what is left of this iteration.
        if self.isReady { self.ended() }
        self.bytes?.close()
    }

    override func connectionEnded(_ error: (any Error)?) {
        self.worker.timers.remove(self)
        self.fault = self.fault ?? error
        if self.tls != nil, self.opening?.isAccepted != false {
            let (name, isSecured) = (self.backend.shared.name, self.tls?.isEstablished == true)
            self.pool.shared.tls?.connectionEnded(self.fault, at: name, host: self.host, isSecured: isSecured)
        }
        if let opening = self.opening.take(), !opening.isAccepted {
            self.connectFailed(opening.round)
        } else {
            self.ended()
        }
        super.connectionEnded(error)
        self.worker.timers.remove(self)
    }

    override func framesArrived() {
        self.heard()
        if let limit = self.session.streamLimit, limit != self.streamLimit {
            self.streamLimit = limit
            self.machine.limited(to: limit)
            self.backend.streamLimit = limit
        }
        guard self.session.isLeaving, self.machine.state == .open else { return }
        self.lane.remove(self)
        self.leave()
    }
}

import Backends
import Certificates
import EventLoops
import NIOCore

/// One connection to a backend: leased to one exchange at a time, idle in between.
///
/// `+Opening` establishes the connection. Confined to its event loop, like all that serves a connection; that makes the unchecked
/// conformance sound.
final class UpstreamHandler: TimedObject, @unchecked Sendable {
    /// The pool that keeps this connection when it is idle.
    let pool: LoopPool
    let backend: LoopBackend
    /// The backend's generation when the connection was made.
    let generation: UInt32
    /// Nil for a backend that speaks without TLS.
    let tls: SecuredConnection?
    /// The only host that it serves, since its TLS was asked for that; nil where it serves all.
    let host: String?
    /// The connection under this one; nil before it is being opened and once it is over.
    private(set) var connection: Connection?
    /// The state of connecting; nil once the connection is established, and for a stream of HTTP/2.
    var opening: Opening?
    /// The exchange that leases this connection; nil while it is idle or nobody waits for it any more.
    var exchange: Exchange?
    /// The PROXY header that it begins with, which names the only client that it serves; nil in pools that send none.
    var announcement: ProxyAnnouncement?
    /// The logins that it is one of, whose client alone it serves; nil where no client may have logged it in.
    var login: ClientLogin?
    /// Whether the connection was kept before it was leased, so that it may have gone stale.
    var isReused = false
    /// Whether it is a stream of HTTP/2, which serves one exchange.
    var isStream = false
    /// Whether it is kept beyond the number that the pool keeps.
    var isExtra = false
    /// Whether the connection is established and not closed.
    private(set) var isOpen = false
    /// Whether bytes are being delivered, and more of the same read may follow.
    private var isInBurst = false
    /// Set from the end of an exchange until the connection is kept: its request still counts as in flight.
    private var isReturning = false
    /// The client whose exchange has just ended here; its next request waits until the connection can be reused.
    private var finished: ClientConnection?
    /// The slot at the backend of the exchange that ended last, until the connection can be reused.
    private var lease: Lease?
    /// When the last exchange ended.
    private var endedAt: UInt64 = 0
    private var isReadHeld = false
    /// Whether the backend may finish and still be written to, as in a tunnel.
    private var allowsHalfClosure = false
    /// The rest of an answer that is thrown away.
    private var unwanted: UnwantedAnswer?
    /// The error that broke the connection, where more is known than its end tells.
    var lastError: (any Error)?

    init(pool: LoopPool, backend: LoopBackend, tls: SecuredConnection? = nil, host: String? = nil) {
        self.pool = pool
        self.backend = backend
        self.generation = backend.generation
        self.tls = tls
        self.host = host
    }

    func use(_ connection: Connection) {
        self.connection = connection
        connection.user = self
    }

    func opened() {
        self.isOpen = true
    }

    /// Forgets a connection that could not be established.
    func forget() {
        self.connection?.user = nil
        self.connection = nil
    }

    /// The exchange is over and the connection may serve another, when it is certain that nothing more was sent.
    ///
    /// Bytes behind the end of a response would be taken for the answer to the next request, and so be handed to another
    /// client. So the connection is kept only when all is read that had come with the end; what comes until then closes it.
    ///
    /// - Parameters:
    ///   - finished: Told by `backendReturned()` when the connection is kept, so that the client's next request finds it.
    ///   - lease: The exchange's slot at the backend: it is given back after the connection is kept, so that a request that waits
    ///     finds that.
    ///   - now: From when on the connection is idle.
    func exchangeEnded(_ finished: ClientConnection, _ lease: consuming Lease, now: UInt64) {
        self.exchange = nil
        self.finished = finished
        self.lease = consume lease
        self.endedAt = now
        self.isReturning = true
        if !self.isInBurst { self.returnIfQuiet() }
    }

    /// The exchange goes on with another backend, and the rest of this one's answer is thrown away.
    ///
    /// - Parameters:
    ///   - answer: What is to be read before the connection may serve another exchange; nil when it cannot.
    ///   - rest: What came of it already.
    ///   - lease: The exchange's slot at the backend, which stays taken as long as the backend answers.
    ///   - now: The time.
    func leave(_ answer: UnwantedAnswer?, rest: ByteBuffer, _ lease: consuming Lease, now: UInt64) {
        self.exchange = nil
        self.lease = consume lease
        self.endedAt = now
        self.isReturning = true
        guard let answer, answer.read(rest) else {
            self.close()
            return
        }
        guard !answer.isComplete else { return }
        self.unwanted = answer
        self.pool.worker.timers.set(self, now: now, after: UnwantedAnswer.time)
    }

    /// Returns the connection to its pool, unless more may have come with the answer's end: that is read first.
    private func returnIfQuiet() {
        guard self.isReturning, self.unwanted == nil else { return }
        guard let connection = self.connection, connection.mayHaveMore else {
            self.returnToPool()
            return
        }
        connection.read()
        self.pool.worker.eventLoop.assumeIsolated().execute { self.returnToPool() }
    }

    private func returnToPool() {
        guard self.isReturning else { return }
        self.isReturning = false
        if self.login?.isOver == true || (self.announcement != nil && self.finished?.isGone != false) {
            // Its client has gone meanwhile.
            self.close()
        } else if self.isOpen {
            self.pool.keep(self, now: self.endedAt)
        }
        _ = self.lease.take()
        let finished = self.finished
        self.finished = nil
        finished?.backendReturned()
    }

    // MARK: What exchanges ask for

    /// Whether more may be written without growing the queue of unsent bytes over its limit.
    var isWritable: Bool { self.connection?.isWritable ?? true }

    var needsFlush: Bool { self.connection?.needsFlush ?? false }

    func send(_ bytes: ByteBuffer) { self.connection?.send(bytes) }

    /// Lets bytes wait for the flush.
    func enqueue(_ bytes: ByteBuffer) { self.connection?.enqueue(bytes) }

    func flush() { self.connection?.flush() }

    /// Ends the sending direction behind all that was written.
    func endOutput() { self.connection?.endOutput() }

    /// Closes the connection at once, with what may be queued.
    func close() {
        self.exchange = nil
        self.opening = nil
        self.connection?.close()
    }

    /// Closes the connection when all is written, or when that takes too long; nobody waits for it any more.
    func closeWhenWritten(now: UInt64) {
        self.exchange = nil
        self.pool.worker.timers.set(self, now: now, after: self.pool.settings.idleTimeout)
        self.connection?.endOutput()
    }

    /// Lets the backend end its sending direction and still receive, as it may in a tunnel.
    func allowHalfClosure() { self.allowsHalfClosure = true }

    /// Resumes reading if that was paused, when the exchange can take bytes again.
    func resumeReading() {
        guard self.isReadHeld else { return }
        self.isReadHeld = false
        self.connection?.read()
    }

    /// Reads the backend's next bytes, or pauses until the client has taken those before.
    private func readOn() {
        if let exchange = self.exchange, !exchange.isClientWritable {
            self.isReadHeld = true
        } else {
            self.connection?.read()
        }
    }

    /// The age limit of an idle connection, or the end of the time for opening one.
    override func deadlineReached(now: UInt64) {
        if let opening = self.opening {
            self.lastError = ChannelError.connectTimeout(.nanoseconds(Int64(clamping: now &- opening.began)))
            self.connection?.close(isOrderly: false)
            return
        }
        guard self.exchange == nil else { return }
        self.pool.removeIdle(self)
        self.close()
    }
}

extension UpstreamHandler: ConnectionUser {
    func connected() {
        self.accepted()
        self.readOn()
    }

    func secured(_ agreed: String?) { self.handshakeEnded(agreed) }

    func received(_ bytes: ByteBuffer) {
        self.isInBurst = true
        if let exchange = self.exchange {
            exchange.responseBytes(bytes, from: self)
        } else if let unwanted = self.unwanted, unwanted.read(bytes) {
            if unwanted.isComplete { self.unwanted = nil }
        } else {
            // Bytes on an idle connection belong to no request, so the connection is of no use.
            self.isOpen = false
            self.close()
        }
    }

    func readEnded() {
        self.exchange?.responseReadComplete()
        self.isInBurst = false
        self.returnIfQuiet()
        self.readOn()
    }

    func inputEnded() {
        if self.allowsHalfClosure || self.isStream, let exchange = self.exchange {
            exchange.upstreamFinished()
            return
        }
        // What came before the end is flushed; the connection must not be used for another exchange.
        self.exchange?.responseReadComplete()
        self.isOpen = false
        self.connection?.close()
    }

    func becameWritable() { self.exchange?.upstreamBecameWritable() }

    /// The connection has ended; the exchange or the pool that has it is told once.
    func connectionEnded(_ error: (any Error)?) {
        self.pool.worker.timers.remove(self)
        self.login?.remove(self)
        self.isOpen = false
        self.lastError = self.lastError ?? error
        self.isInBurst = false
        if self.tls != nil, self.opening?.isAccepted != false {
            let (name, isSecured) = (self.backend.shared.name, self.opening == nil)
            self.pool.shared.tls?.connectionEnded(self.lastError, at: name, host: self.host, isSecured: isSecured)
        }
        if let opening = self.opening.take() {
            self.connection = nil
            self.openingFailed(opening)
            return
        }
        self.returnToPool()
        if let exchange = self.exchange {
            self.exchange = nil
            exchange.upstreamClosed(self, error: self.lastError)
        } else {
            self.pool.removeIdle(self)
        }
        self.connection = nil
    }
}

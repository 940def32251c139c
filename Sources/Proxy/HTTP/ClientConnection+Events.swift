import EventLoops
import Files
import HTTPWire
import NIOCore
import Routing

/// The I/O of a client connection: the events of the ``Connection`` under it, and calls to that.
extension ClientConnection: ConnectionUser {
    /// Serves the requests that come over a connection, which is open or will be.
    func begin(on connection: Connection) {
        self.connection = connection
        connection.user = self
        self.meetClient(connection)
        if self.stream == nil {
            self.listener.metrics.connections += 1
            self.listener.metrics.accepted &+= 1
        }
        self.worker.add(self)
        let now = self.worker.now
        self.idleSince = now
        // A client that connects and sends nothing gets no more time than one that sends half a head.
        self.arm(.nextRequest, now: now, after: self.listener.settings.headTimeout)
        // Where a PROXY header comes first, the handshake begins after it.
        if let tls = self.tls, !self.awaitsIntroduction { self.beginHandshake(tls, now: now) }
    }

    func connected() { self.readOn() }

    func secured(_ agreed: String?) { self.handshakeEnded(agreed) }

    func told(_ event: Any) {
        switch event {
        case let header as ProxyHeader: self.clientIntroduced(header)
        case let fault as DownstreamStream.Fault: self.streamFailed(fault)
        default: break
        }
    }

    func readEnded() {
        self.exchange?.flushBackend()
        self.readOn()
    }

    func inputEnded() { self.inputClosed() }

    func becameWritable() { self.writabilityChanged(true) }

    func outputBroke() {
        // Nobody gets the answer.
        self.closeNow()
    }

    func connectionEnded(_ error: (any Error)?) {
        self.forgetHandshake(after: error)
        self.connection = nil
        self.worker.timers.remove(self)
        self.worker.remove(self)
        if self.stream == nil { self.listener.metrics.connections -= 1 }
        self.exchange?.clientGone(now: self.worker.now)
        self.announced.drop()
    }

    // MARK: Calls to the connection

    var isGone: Bool { self.connection == nil }

    func send(_ bytes: ByteBuffer) {
        self.connection?.send(bytes)
        self.lookAtRoom()
    }

    /// Lets bytes wait for the flush, so that several pieces go out together.
    func enqueue(_ bytes: ByteBuffer) { self.connection?.enqueue(bytes) }

    /// Sends the beginning of a part of a file.
    func send(_ file: OpenFile, _ part: Range<Int>) -> Connection.FileSending {
        let sending = self.connection?.send(file, part) ?? .full
        self.lookAtRoom()
        return sending
    }

    func flush() {
        self.connection?.flush()
        self.lookAtRoom()
    }

    /// Notes when no more may be written for now.
    private func lookAtRoom() {
        if self.isWritable, self.connection?.isWritable == false { self.writabilityChanged(false) }
    }

    /// What came on the stream is no request, or not the body that was announced.
    func streamFailed(_ fault: DownstreamStream.Fault) {
        guard self.closing == .no else { return }
        self.input.bytes = nil
        if let exchange = self.exchange {
            exchange.giveUp(.malformedBody, now: self.worker.now)
        } else {
            self.refuse(fault.reason, now: self.worker.now)
        }
    }

    /// Asks for the client's next bytes.
    func read() { self.connection?.read() }

    /// Ends the sending direction behind all that was written.
    func endOutput() { self.connection?.endOutput() }

    /// Closes the connection now, whatever is still queued.
    ///
    /// `isOrderly`: Whether TLS's close_notify is sent, which tells the client that nothing is missing.
    func closeNow(isOrderly: Bool = true) { self.connection?.close(isOrderly: isOrderly) }
}

import Base
import EventLoops
import Files
import HTTPWire
import NIOCore
import Routing

/// I/O: events from the underlying ``Connection``, and calls to it.
extension ClientConnection: ConnectionDelegate {
    /// Starts serving requests on a connection.
    func begin(on connection: Connection) {
        self.connection = connection
        connection.delegate = self
        self.recordPeerAddress(of: connection)
        if self.stream == nil {
            self.listener.metrics.openConnections += 1
            self.listener.metrics.acceptedConnections &+= 1
        }
        self.worker.clients.add(self)
        let now = self.worker.now
        self.idleSince = now
        if self.stream == nil { self.lifetime = ConnectionLifetime(openedAt: now, random: self.worker.random.next()) }
        // The header timeout also applies to a client that sends nothing.
        self.setDeadline(
            .nextRequest,
            now: now,
            after: self.listener.current.settings.limitsAndTimeouts.requestHeadTimeout
        )
        // If a PROXY protocol header is expected, the TLS handshake starts only after it has arrived.
        if let tls = self.tls, !self.expectsProxyHeader { self.beginTLSHandshake(tls, now: now) }
    }

    func connected() { self.readMore() }

    func tlsEstablished(_ negotiatedProtocol: String?) { self.handshakeCompleted(negotiatedProtocol) }

    func userEventTriggered(_ event: Any) {
        switch event {
        case let header as ProxyProtocolHeader: self.proxyHeaderReceived(header)
        case let failure as DownstreamStream.MalformedRequest: self.streamFailed(failure)
        default: break
        }
    }

    var forwardTarget: ForwardTarget? { self.exchange?.requestTarget }

    func spliced(byteCount: Int) { self.exchange?.requestBytesSpliced(byteCount) }

    func readCompleted() {
        self.exchange?.flushBackend()
        self.readMore()
    }

    func inputEnded() { self.inputClosed() }

    func becameWritable() { self.writabilityChanged(true) }

    func outputFailed() {
        // Writing to the client failed, so the response cannot be delivered.
        self.closeNow()
    }

    func connectionEnded(_ error: (any Error)?) {
        // A backend may act on a truncated body, so a canceled stream must not cut off a complete one.
        let isSending: Bool = self.stream != nil && self.exchange?.isSendingSpooledBody == true
        if error != nil || isSending, self.detachIfRequestIsComplete() { return }
        self.cancelHandshake(after: error)
        self.connection = nil
        self.worker.timers.remove(self)
        self.worker.clients.remove(self)
        if self.isCounted { self.listener.metrics.openConnections -= 1 }
        self.exchange?.clientDisconnected(now: self.worker.now)
        self.dedicatedUpstreams.closeAll()
    }

    // MARK: Calls to the connection

    /// Whether this counts as a client connection in limits and metrics.
    var isCounted: Bool { self.stream == nil && !self.isBackground }

    var isDisconnected: Bool { self.connection == nil }

    func send(_ bytes: ByteBuffer) {
        self.connection?.send(bytes)
        self.updateWritability()
    }

    /// Queues bytes until the next flush.
    func enqueue(_ bytes: ByteBuffer) { self.connection?.enqueue(bytes) }

    /// Sends as much of a file range as the connection accepts.
    func send(_ file: OpenFile, _ range: Range<Int>) -> Connection.SendFileResult {
        let sending = self.connection?.send(file, range) ?? .full
        self.updateWritability()
        return sending
    }

    func flush() {
        self.connection?.flush()
        self.updateWritability()
    }

    private func updateWritability() {
        if self.isWritable, self.connection?.isWritable == false { self.writabilityChanged(false) }
    }

    /// Handles a malformed request or body on an HTTP/2 or HTTP/3 stream.
    func streamFailed(_ failure: DownstreamStream.MalformedRequest) {
        guard self.closeState == .notClosing else { return }
        self.input.unprocessedBytes = nil
        if let exchange = self.exchange {
            exchange.fail(.malformedBody, now: self.worker.now)
        } else {
            self.reject(failure.reason, now: self.worker.now)
        }
    }

    /// Requests the next read from the client.
    func read() { self.connection?.read() }

    /// Shuts down the write side after pending writes.
    func endOutput() { self.connection?.endOutput() }

    /// Closes the connection without waiting for queued writes.
    ///
    /// If `sendsCloseNotify`, a TLS close_notify alert is sent first.
    func closeNow(sendsCloseNotify: Bool = true) { self.connection?.close(isOrderly: sendsCloseNotify) }
}

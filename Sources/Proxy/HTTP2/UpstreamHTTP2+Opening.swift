import Backends
import EventLoops
import HTTPWire
import NIOCore

/// Connection setup: trying each backend address, the TLS handshake and ALPN.
extension UpstreamHTTP2 {
    /// Connects to one address.
    ///
    /// Stream requests may already be queued.
    func connect(_ round: AddressFailover) {
        let now = self.worker.now
        self.opening = UpstreamHandler.ConnectAttempt(round: round, began: now)
        self.worker.timers.set(self, now: now, after: round.timeout)
        self.use(self.worker.connector.connect(to: round.address, by: self.tls, for: self.worker))
    }

    /// Handles the TCP connect.
    ///
    /// A TLS handshake gets the rest of the connect timeout.
    func transportConnected() {
        self.transport?.read()
        guard let end = self.opening?.round.deadline, self.tls != nil else {
            self.opened()
            return
        }
        self.opening?.isAccepted = true
        let now = self.worker.now
        self.worker.timers.set(self, now: now, after: end > now ? end - now : 1)
    }

    /// Moves the waiting exchanges to the backend's next address, or fails them if there is none.
    func connectFailed(_ round: AddressFailover) {
        switch round.failed(self.connectionError ?? ChannelError.eof, now: self.worker.now) {
        case .next(let rest):
            let waiting = self.takeWaiting()
            self.markClosed()
            guard !waiting.isEmpty, !self.connectionPool.connect(rest, backend: self.backend, for: waiting) else {
                return
            }
            for owner in waiting { owner.streamFailed(self.connectionError ?? ChannelError.eof) }
        case .exhausted(let reason):
            self.connectionError = reason
            self.markClosed()
        }
    }

    /// Closes the connection when the TCP connect or the TLS handshake times out.
    func connectTimedOut(now: UInt64) {
        guard let opening = self.opening else { return }
        self.connectionError = ChannelError.connectTimeout(.nanoseconds(Int64(clamping: now &- opening.began)))
        self.transport?.close(isOrderly: false)
    }

    /// Handles the ALPN result.
    func negotiated(on name: String?) {
        self.tls?.isEstablished = true
        if name == "h2" {
            self.opened()
        } else if self.pool.settings.negotiatesProtocol {
            self.fallBackToHTTP1()
        } else {
            self.fail(HTTP2BackendError.otherProtocol)
        }
    }

    /// Gives the whole connection to the first waiting owner.
    ///
    /// The others open their own HTTP/1.1 connections.
    private func fallBackToHTTP1() {
        guard let bytes = self.takeTransport() else { return }
        self.opening = nil
        self.connectionError = HTTP2BackendError.otherProtocol
        self.worker.timers.remove(self)
        self.backend.usesHTTP1 = true
        let waiting = self.takeWaiting()
        self.markClosed()
        self.connectionEnded(nil)
        if let first = waiting.first { first.streamOpened(bytes, isReused: false) } else { bytes.close() }
        for owner in waiting.dropFirst() { owner.streamFailed(HTTP2BackendError.otherProtocol) }
    }
}

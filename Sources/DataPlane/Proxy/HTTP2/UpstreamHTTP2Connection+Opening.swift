import Backends
import EventLoops
import HTTPWire
import NIOCore

/// Connection setup: trying each backend address, the TLS handshake and ALPN.
extension UpstreamHTTP2Connection {
    /// Connects to one address.
    ///
    /// Stream requests may already be queued.
    func connect(_ failover: BackendAddressFailover) {
        let now = self.worker.now
        self.connectAttempt = UpstreamConnection.ConnectAttempt(failover: failover, startedAt: now)
        self.worker.timers.setDeadline(self, now: now, after: failover.timeout)
        self.attachTransport(
            self.worker.connector.connect(
                to: failover.address,
                from: failover.source(among: self.pool.settings.sourceAddresses),
                tls: self.tls,
                for: self.worker
            )
        )
    }

    /// Called when the TCP connection is established.
    ///
    /// Any TLS handshake must finish within the rest of the connect timeout.
    func transportConnected() {
        self.transport?.read()
        guard let end = self.connectAttempt?.failover.deadline, self.tls != nil else {
            self.markEstablished()
            return
        }
        self.connectAttempt?.isTCPConnected = true
        let now = self.worker.now
        self.worker.timers.setDeadline(self, now: now, after: end > now ? end - now : 1)
    }

    /// Moves the waiting exchanges to the backend's next address, or fails them if there is none.
    func connectFailed(_ failover: BackendAddressFailover) {
        switch failover.recordFailure(self.connectionError ?? ChannelError.eof, now: self.worker.now) {
        case .next(let rest):
            let waiting = self.takePendingStreamRequesters()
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
        guard let opening = self.connectAttempt else { return }
        self.connectionError = ChannelError.connectTimeout(.nanoseconds(Int64(clamping: now &- opening.startedAt)))
        self.transport?.close(isOrderly: false)
    }

    /// Handles the ALPN result.
    func handleALPNResult(_ negotiatedProtocol: String?) {
        self.tls?.isEstablished = true
        if negotiatedProtocol == "h2" {
            self.markEstablished()
        } else if self.pool.settings.negotiatesProtocol {
            self.fallBackToHTTP1()
        } else {
            self.fail(HTTP2BackendError.notNegotiated)
        }
    }

    /// Gives the whole connection to the first pending stream requester.
    ///
    /// The others open their own HTTP/1.1 connections.
    private func fallBackToHTTP1() {
        guard let bytes = self.takeTransport() else { return }
        self.connectAttempt = nil
        self.connectionError = HTTP2BackendError.notNegotiated
        self.worker.timers.remove(self)
        self.backend.negotiatedHTTP1 = true
        let waiting = self.takePendingStreamRequesters()
        self.markClosed()
        self.connectionEnded(nil)
        if let first = waiting.first { first.streamOpened(bytes, isReused: false) } else { bytes.close() }
        for owner in waiting.dropFirst() { owner.streamFailed(HTTP2BackendError.notNegotiated) }
    }
}

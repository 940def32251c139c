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
    func accepted() {
        self.bytes?.read()
        guard let end = self.opening?.round.end, self.tls != nil else {
            self.opened()
            return
        }
        self.opening?.isAccepted = true
        let now = self.worker.now
        self.worker.timers.set(self, now: now, after: end > now ? end - now : 1)
    }

    /// Moves the waiting exchanges to the backend's next address, or fails them if there is none.
    func connectFailed(_ round: AddressFailover) {
        switch round.failed(self.fault ?? ChannelError.eof, now: self.worker.now) {
        case .next(let rest):
            let waiting = self.takeWaiting()
            self.ended()
            guard !waiting.isEmpty, !self.lane.connect(rest, backend: self.backend, for: waiting) else { return }
            for owner in waiting { owner.streamFailed(self.fault ?? ChannelError.eof) }
        case .over(let reason):
            self.fault = reason
            self.ended()
        }
    }

    /// Closes the connection when the TCP connect or the TLS handshake times out.
    func openingIsLate(now: UInt64) {
        guard let opening = self.opening else { return }
        self.fault = ChannelError.connectTimeout(.nanoseconds(Int64(clamping: now &- opening.began)))
        self.bytes?.close(isOrderly: false)
    }

    /// Handles the ALPN result.
    func agreed(on name: String?) {
        self.tls?.isEstablished = true
        if name == "h2" {
            self.opened()
        } else if self.pool.settings.agreesOnProtocol {
            self.handOver()
        } else {
            self.fail(HTTP2BackendError.otherProtocol)
        }
    }

    /// Gives the whole connection to the first waiting owner.
    ///
    /// The others open their own HTTP/1.1 connections.
    private func handOver() {
        guard let bytes = self.takeBytes() else { return }
        self.opening = nil
        self.fault = HTTP2BackendError.otherProtocol
        self.worker.timers.remove(self)
        self.backend.speaksText = true
        let waiting = self.takeWaiting()
        self.ended()
        self.connectionEnded(nil)
        if let first = waiting.first { first.streamOpened(bytes, isReused: false) } else { bytes.close() }
        for owner in waiting.dropFirst() { owner.streamFailed(HTTP2BackendError.otherProtocol) }
    }
}

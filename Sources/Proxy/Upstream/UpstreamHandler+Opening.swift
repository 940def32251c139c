import Backends
import EventLoops
import NIOCore
import NIOSSL

/// Connection setup: trying each backend address, and the TLS handshake.
extension UpstreamHandler {
    /// The state of a connection that is being opened.
    struct ConnectAttempt {
        /// The current and remaining addresses to try.
        let round: AddressFailover
        /// When connecting started, in monotonic nanoseconds.
        let began: UInt64
        /// Whether TCP has connected and the TLS handshake is in progress.
        var isAccepted = false
    }

    /// Connects to one backend address, then calls the pool's `connectEnded` or `connectFailed`.
    func connect(_ round: AddressFailover, now: UInt64) {
        self.opening = ConnectAttempt(round: round, began: now)
        self.pool.worker.timers.set(self, now: now, after: round.timeout)
        // Without TLS the PROXY header goes out together with the first request.
        let header = self.tls == nil ? nil : self.proxyHeader?.takeHeader()
        let worker = self.pool.worker
        self.attach(worker.connector.connect(to: round.address, by: self.tls, after: header, for: worker))
    }

    /// Handles the TCP connect.
    ///
    /// A TLS handshake gets the rest of the connect timeout.
    func transportConnected() {
        // An HTTP/2 stream has no connect state.
        guard let opening = self.opening else { return }
        guard self.tls != nil else {
            self.markReady()
            return
        }
        self.opening?.isAccepted = true
        let now = self.pool.worker.now
        self.pool.worker.timers.set(
            self,
            now: now,
            after: opening.round.deadline > now ? opening.round.deadline - now : 1
        )
    }

    /// Hands the connection to the HTTP/2 pool if ALPN selected `h2`, or else marks it ready.
    func handshakeCompleted(_ agreed: String?) {
        guard let tls = self.tls, !tls.isEstablished else { return }
        tls.isEstablished = true
        guard self.opening != nil else { return }
        if agreed == "h2", let connectionPool = self.pool.http2, let connection = self.connection {
            self.opening = nil
            self.pool.worker.timers.clear(self)
            self.detachTransport()
            connectionPool.adopt(connection, backend: self.backend, for: self)
        } else {
            self.markReady()
        }
    }

    private func markReady() {
        self.opening = nil
        self.pool.worker.timers.clear(self)
        self.pool.connectEnded(self, .success(()))
    }

    /// Reports a failed TCP connect or TLS handshake to the pool.
    func connectFailed(_ opening: ConnectAttempt) {
        if opening.isAccepted {
            self.pool.connectEnded(self, .failure(self.lastError ?? NIOSSLError.uncleanShutdown))
        } else {
            self.pool.connectFailed(self, opening.round, self.lastError ?? ChannelError.eof)
        }
    }
}

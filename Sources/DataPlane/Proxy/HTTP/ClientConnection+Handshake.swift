import Certificates
import EventLoops
import Glibc
import HTTPWire
import NIOCore
import NIOSSL
import TLS

/// Connection setup: client identification and the TLS handshake.
extension ClientConnection {
    // MARK: Client identification

    /// Records the peer's address.
    ///
    /// A stream inherits it from its connection.
    func recordPeerAddress(of transport: Connection) {
        if let peer = self.stream?.clientInfo {
            self.proxiedClient = peer.proxiedClient
            self.client = peer.effectiveClient
            self.clientAddressString = peer.clientAddress
        } else {
            let remote = transport.remoteEndpoint
            self.client = EffectiveClientInfo(
                address: remote?.address,
                port: remote?.port ?? 0,
                isSecure: self.isSecure
            )
            if self.listener.current.settings.peerPolicy.isBehindTrustedProxies {
                self.setProxiedClientInfo(proxyHeader: nil)
            }
            self.clientAddressString = self.client.addressString
        }
    }

    /// Takes the client's address from the PROXY header, and starts the TLS handshake that follows it.
    func proxyHeaderReceived(_ header: ProxyProtocolHeader) {
        if let tls = self.tls { self.beginTLSHandshake(tls, now: self.worker.now) }
        self.setProxiedClientInfo(proxyHeader: header)
        self.clientAddressString = self.client.addressString
    }

    /// Returns whether invalid input begins with a PROXY header that `accept_proxy` would allow, and if so reports it.
    func reportUnexpectedProxyHeader(in input: ByteBuffer) -> Bool {
        guard !self.expectsProxyHeader,
            case .complete = input.withUnsafeReadableBytes({ ProxyProtocolHeader.parse($0) })
        else { return false }
        self.listener.metrics.unexpectedProxyHeaders &+= 1
        self.worker.unloggedFailures.add(
            .unexpectedProxyHeader(listener: self.listener.name),
            violatedRule: self.client.addressString
        )
        return true
    }

    func setProxiedClientInfo(proxyHeader: ProxyProtocolHeader?) {
        self.proxiedClient = ProxiedClientInfo(self.client, proxyHeader: proxyHeader, at: self.listener)
        if let origin = self.proxiedClient { self.client = origin.sender }
    }

    // MARK: TLS

    /// Starts the TLS handshake and its timeout.
    func beginTLSHandshake(_ tls: DownstreamTLSState, now: UInt64) {
        self.listener.beginHandshake(tls, delegate: self)
        self.setDeadline(.handshake, now: now, after: self.listener.current.settings.tlsHandshakeLimits.timeout)
    }

    /// Cleans up any handshake in progress when the connection closes.
    func cancelHandshake(after error: (any Error)?) {
        guard let tls = self.tls else { return }
        if let error { self.failHandshake(TLSHandshakeFailure(error)) }
        self.listener.handshakeQueue.remove(tls)
    }

    /// Starts serving requests with the protocol negotiated by ALPN.
    func handshakeCompleted(_ negotiatedProtocol: String?) {
        guard let tls = self.tls, !tls.isEstablished else { return }
        guard tls.recordHandshakeIfClientValid(on: self.listener) else {
            self.failHandshake(.clientCertificate)
            return
        }
        self.listener.handshakeQueue.remove(tls)
        self.listener.metrics.completedTLSHandshakes &+= 1
        let now = self.worker.now
        self.idleSince = now
        self.setDeadline(
            .nextRequest,
            now: now,
            after: self.listener.current.settings.limitsAndTimeouts.requestHeadTimeout
        )
        if negotiatedProtocol == "h2" { HTTP2PrefaceDetector.switchToHTTP2(self) }
    }

    func failHandshake(_ failure: TLSHandshakeFailure) {
        guard let tls = self.tls, !tls.isEstablished else { return }
        self.listener.endHandshake(tls, after: failure)
        // Do not parse data sent after the failed handshake as a request.
        self.closeState = .lingering
        self.closeNow(sendsCloseNotify: false)
    }
}

extension DownstreamTLSState {
    /// Records the TLS details that requests and logs need.
    ///
    /// - Returns: False if the client certificate is expired or revoked.
    fileprivate func recordHandshakeIfClientValid(on listener: PerLoopListenerState) -> Bool {
        if listener.current.settings.requestsClientCertificates, let certificate = self.handler.peerCertificate,
            let tls = listener.current.settings.tls
        {
            guard tls.acceptsClientCertificate(certificate, at: Int(time(nil))) else { return false }
            (self.subject, self.certificate) = tls.subjectAndXFCCHeader(of: certificate)
        }
        if let verifier = self.clientVerifier.take() {
            guard let headers = verifier.certificateVariables(for: self.handler.peerCertificate, at: Int(time(nil)))
            else {
                return false
            }
            self.certificateVariables = headers
        }
        self.isEstablished = true
        self.version =
            switch self.handler.tlsVersion {
            case .tlsv13: "TLSv1.3"
            case .tlsv12: "TLSv1.2"
            case .tlsv11: "TLSv1.1"
            case .tlsv1: "TLSv1"
            case nil: nil
            }
        return true
    }
}

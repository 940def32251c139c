import Certificates
import EventLoops
import HTTPWire
import NIOSSL
import Routing

/// Applies changed connection rules to clients that are already connected.
extension ClientConnection {
    private var socketPeer: EffectiveClientInfo { self.proxiedClient?.socketPeer ?? self.client }

    /// Whether `accept_from` and `accept_proxy` still allow this connection.
    private var isAccepted: Bool {
        self.listener.current.settings.peerPolicy.accepts(
            self.socketPeer.address,
            withProxyHeader: self.proxiedClient?.proxyHeader != nil
        )
    }

    /// Whether the client may keep a tunnel, which sends no further request that could be rejected.
    var mayKeepTunnel: Bool {
        guard self.isAccepted else { return false }
        let tls: DownstreamTLSState? = self.clientTLS as? DownstreamTLSState
        // An HTTP/3 connection does not keep its certificate, so its client must reconnect after any change.
        if tls == nil, self.clientTLS?.certificate.isEmpty == false {
            return self.clientCAGeneration == self.listener.clientCAGeneration
        }
        return self.listener.stillTrusts(tls?.handler.peerCertificate, since: self.clientCAGeneration)
    }

    /// Checks the connection before a request, and returns why the request must be rejected, if it must.
    func recheckAccess() -> LocalResponseReason? {
        self.updateTrustedHeaders()
        guard self.isAccepted else {
            self.closeGracefully()
            self.stream?.clientInfo.lifetime.isMarkedForClose = true
            return .notAccepted
        }
        // A 421 response asks the client to retry on a new connection, where it can present a certificate.
        let needsCertificate: Bool =
            self.clientCAGeneration != self.listener.clientCAGeneration
            && self.listener.clientTrust?.requiresCertificate == true
        return needsCertificate && self.clientTLS?.certificate.isEmpty != false ? .misdirected : nil
    }

    private func updateTrustedHeaders() {
        let sender: EffectiveClientInfo = self.proxiedClient?.sender ?? self.client
        guard
            sender.trustedHeaders != self.listener.current.settings.peerPolicy.trustedHeaders(from: sender.address)
                || (self.proxiedClient?.isCDN == true)
                    != self.listener.current.settings.peerPolicy.isCDN(sender.address)
        else { return }
        self.client = self.socketPeer
        self.setProxiedClientInfo(proxyHeader: self.proxiedClient?.proxyHeader)
        self.clientAddressString = self.client.addressString
    }
}

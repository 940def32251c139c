import Certificates
import HTTPWire
import Routing

/// Applies changed connection rules to clients that are already connected.
extension ClientConnection {
    private var socketPeer: EffectiveClientInfo { self.proxiedClient?.socketPeer ?? self.client }

    /// Whether `accept_from` and `accept_proxy` still allow this connection.
    var isAccepted: Bool {
        self.listener.current.settings.peerPolicy.accepts(
            self.socketPeer.address,
            withProxyHeader: self.proxiedClient?.proxyHeader != nil
        )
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
        let sender: EffectiveClientInfo = self.proxiedClient?.proxyHeaderClientOrSocketPeer ?? self.client
        guard sender.trustedHeaders != self.listener.current.settings.peerPolicy.trustedHeaders(from: sender.address)
        else { return }
        self.client = self.socketPeer
        self.setProxiedClientInfo(proxyHeader: self.proxiedClient?.proxyHeader)
        self.clientAddressString = self.client.addressString
    }
}

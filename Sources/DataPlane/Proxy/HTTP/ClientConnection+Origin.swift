import HTTPWire
import Routing

extension ClientConnection {
    /// Takes the client from the forwarding headers of the just-parsed request, if the peer is a trusted proxy.
    func resolveForwardedClient(_ rawHead: UnsafeRawBufferPointer, from proxyInfo: ProxiedClientInfo) {
        guard !proxyInfo.sender.trustedHeaders.isEmpty else { return }
        let before = self.client.address
        self.client = ForwardedClientResolver.resolveClient(
            self.worker.parser,
            in: rawHead,
            peer: proxyInfo.sender,
            trustedProxies: self.listener.current.settings.peerPolicy.trustedProxies
        )
        if self.client.address != before { self.clientAddressString = self.client.addressString }
    }

    /// Resets the client address to that of the connection's peer, for input that cannot be parsed as a request.
    func resetClientToPeer() {
        guard let origin = self.proxiedClient else { return }
        self.client = origin.sender
        self.clientAddressString = origin.peerAddressString
    }
}

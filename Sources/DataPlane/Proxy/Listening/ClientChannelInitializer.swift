import Base
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import NIOSSL

/// Sets up the channel pipeline of an accepted client connection.
enum ClientChannelInitializer {
    /// Adds a client connection's handlers, on its event loop and before it becomes active.
    ///
    /// The order is PROXY protocol, TLS, then HTTP. ``DownstreamHTTP2Connection`` takes over later if ALPN or the cleartext
    /// preface selects HTTP/2.
    ///
    /// `peer` is the address from `accept`. The socket no longer reports it once a probe has sent its PROXY header and a
    /// reset.
    ///
    /// - Throws: A pipeline error if the channel is already closed.
    static func configure(_ channel: any Channel, from peer: IPAddress?, dispatcher: ConnectionDispatcher) throws {
        let pipeline = channel.pipeline.syncOperations
        let listener = dispatcher.listener
        let proxySources = listener.current.settings.peerPolicy.proxyProtocolPeers
        let expectsProxyHeader = !proxySources.isEmpty && proxySources.contains(peer)
        if expectsProxyHeader { try pipeline.addHandler(ProxyProtocolHeaderDecoder(listener: listener)) }
        if let router = listener.current.settings.tcpRouter {
            guard dispatcher.worker.canAcceptClient, let tls = listener.current.settings.tls else {
                // A TCP listener has no protocol-independent error response, so just close the connection.
                try pipeline.addHandler(OverloadRejectionHandler(dispatcher, sendsResponse: false))
                return
            }
            try TCPProxyStream.begin(
                on: channel,
                dispatcher: dispatcher,
                router: router,
                tls: tls,
                expectsProxyHeader: expectsProxyHeader
            )
            return
        }
        let plain = listener.current.settings.tls.map { _ in PlainHTTPRedirectHandler() }
        if let plain { try pipeline.addHandler(plain) }
        let tls = try listener.current.settings.tls?.addTLSHandlers(in: pipeline)
        guard dispatcher.worker.canAcceptClient else {
            try pipeline.addHandler(
                OverloadRejectionHandler(dispatcher, sendsResponse: dispatcher.worker.canSendOverloadResponse)
            )
            return
        }
        let bytes = try Connection.attach(to: pipeline, tls: tls, on: dispatcher.worker.epollLoop)
        let client = ClientConnection(
            worker: dispatcher.worker,
            listener: listener,
            tls: tls,
            expectsProxyHeader: expectsProxyHeader
        )
        plain?.client = client
        client.begin(on: bytes)
    }
}

import Base
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import NIOSSL

/// Sets up the channel of a client's connection, whichever object accepted it.
enum ClientChannelInitializer {
    /// Adds a client connection's handlers, on its event loop and before it becomes active.
    ///
    /// The order is PROXY protocol, TLS, then HTTP. ``DownstreamHTTP2`` takes over later if ALPN or the cleartext
    /// preface selects HTTP/2.
    ///
    /// - Throws: A pipeline error if the channel is already closed.
    static func configure(_ channel: any Channel, entrance: ConnectionDispatcher) throws {
        let pipeline = channel.pipeline.syncOperations
        let listener = entrance.listener
        let fronts = listener.settings.acceptProxy
        let isIntroduced = !fronts.isEmpty && fronts.contains(IPAddress(channel.remoteAddress))
        if isIntroduced { try pipeline.addHandler(ProxyHeaderHandler(listener: listener)) }
        if let router = listener.settings.streamRouter {
            guard entrance.worker.hasRoomForClient, let tls = listener.settings.tls else {
                // A TCP listener has no protocol-independent error response, so just close the connection.
                try pipeline.addHandler(OverloadRejectionHandler(entrance, answers: false))
                return
            }
            try TCPProxyStream.begin(
                on: channel,
                entrance: entrance,
                router: router,
                tls: tls,
                awaitsIntroduction: isIntroduced
            )
            return
        }
        let plain = listener.settings.tls.map { _ in PlainHTTPRedirectHandler() }
        if let plain { try pipeline.addHandler(plain) }
        let tls = try listener.settings.tls?.begin(in: pipeline)
        guard entrance.worker.hasRoomForClient else {
            try pipeline.addHandler(OverloadRejectionHandler(entrance, answers: entrance.worker.canAnswerTurnedAway))
            return
        }
        let bytes = try Connection.behind(pipeline, tls: tls, on: entrance.worker.sockets)
        let client = ClientConnection(
            worker: entrance.worker,
            listener: listener,
            tls: tls,
            awaitsIntroduction: isIntroduced
        )
        plain?.client = client
        client.begin(on: bytes)
    }
}

import ApusConfiguration
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import NIOSSL

/// TLS passthrough for individual SNI names of an HTTPS listener.
extension TCPProxyStream {
    /// Replaces an HTTP connection with a TCP stream, before the TLS handler has seen the ClientHello.
    ///
    /// Returns false if the channel is closed.
    static func takeOverForTLSPassthrough(
        _ client: ClientConnection,
        after hello: ClientHello,
        in context: ChannelHandlerContext
    )
        -> Bool
    {
        guard let tls = client.tls, let adapter = client.connection as? any RemovableChannelHandler else {
            return false
        }
        let pipeline = context.pipeline.syncOperations
        // Removing this handler ends the HTTP ``ClientConnection`` but leaves the socket open.
        pipeline.removeHandler(adapter, promise: nil)
        pipeline.removeHandler(tls.handler, promise: nil)
        guard let connection = try? Connection.attach(to: pipeline, tls: nil, on: client.worker.epollLoop) else {
            context.close(promise: nil)
            return false
        }
        let stream = TCPProxyStream(worker: client.worker, listener: client.listener)
        stream.attachClient(connection, tls: nil)
        // Avoid double counting: this socket was already counted as an accepted HTTP connection.
        client.listener.metrics.acceptedConnections &-= 1
        stream.clientHello = hello
        if let header = client.proxiedClient?.proxyHeader { stream.proxyHeaderReceived(header) }
        connection.delegate?.connected()
        return true
    }
}

extension ListenerSnapshot {
    /// The index of the TLS passthrough pool for this ClientHello, or nil if the listener terminates TLS.
    func passthroughPoolIndex(for hello: ClientHello?) -> Int? {
        hello?.serverName.flatMap { self.settings.tls?.settings.passthroughPoolIndicesBySNI[$0.lowercased()] }
    }
}

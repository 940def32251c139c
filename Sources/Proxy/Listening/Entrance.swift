import EventLoops
import Glibc
import HTTPWire
import NIOCore

/// One listener on one event loop, to which accepted connections are handed to be served there.
struct Entrance: Sendable {
    let worker: Worker
    let listener: LoopListener

    /// Serves a connection, which belongs to the node from now on; from any thread.
    ///
    /// - Parameters:
    ///   - connection: Its socket.
    ///   - whenArrived: Called on its event loop as soon as the connection has reached it, even if that is closed by then.
    ///   - whenClosed: Called when the connection is closed.
    func take(
        _ connection: AcceptedSocket,
        whenArrived: (@Sendable () -> Void)? = nil,
        whenClosed: (@Sendable () -> Void)?
    ) {
        let loop = self.worker.sockets
        guard !loop.inEventLoop else {
            self.serve(connection, on: loop, whenArrived: whenArrived, whenClosed: whenClosed)
            return
        }
        loop.execute { self.serve(connection, on: loop, whenArrived: whenArrived, whenClosed: whenClosed) }
    }

    private func serve(
        _ connection: AcceptedSocket,
        on loop: SocketLoop,
        whenArrived: (@Sendable () -> Void)?,
        whenClosed: (@Sendable () -> Void)?
    ) {
        whenArrived?()
        guard !self.worker.isStopped, !connection.isGone, !self.listener.turnsAway(connection.client?.address) else {
            close(connection.socket)
            whenClosed?()
            return
        }
        let client = SocketConnection(connection.socket, of: connection.client, on: loop, whenClosed: whenClosed)
        let listener = self.listener
        // Connections with a PROXY header or TLS need a channel with handlers, and so do clients that are turned away.
        let isSecure = listener.settings.tls != nil
        let isPlain = !isSecure && !listener.settings.acceptProxy.contains(connection.client?.address)
        guard isPlain || listener.settings.streamRouter != nil && !isSecure, self.worker.hasRoomForClient else {
            client.serve { try ClientChannel.configure($0, entrance: self) }
            return
        }
        // A reload may have changed the listener's protocol.
        if let router = listener.settings.streamRouter {
            StreamConnection.begin(on: client, entrance: self, router: router)
        } else {
            ClientConnection(worker: self.worker, listener: listener).begin(on: client)
        }
        client.open()
        client.user?.connected()
    }
}

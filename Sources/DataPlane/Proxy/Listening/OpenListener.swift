import ApusConfiguration
import Backends
import Certificates
import EventLoops
import NIOCore
import Systemd

/// A running listener: its socket and acceptor.
struct OpenListener: Sendable {
    var name: String
    /// The listener's configuration, which a reload updates.
    var configuration: Listener
    var isSocketInherited: Bool
    /// The listening socket's bound address, with the port that the kernel chose.
    var address: SocketAddress
    /// The TLS settings, shared by all sockets of one listener.
    var tls: ListenerTLS?
    var routes: ListenerRoutes
    /// The connection and request limits, shared by all sockets of one listener.
    var concurrencyLimits: ListenerConcurrencyLimits
    /// The connection acceptor, or nil once the listener has been stopped.
    var acceptor: (any ConnectionAcceptor)?
    /// The dispatchers that hand accepted connections to the event loops, one per loop.
    var dispatchers: [ConnectionDispatcher] = []
    /// The HTTP/3 acceptors.
    ///
    /// Only a listener's first socket has any.
    var quicAcceptors: [QUICAcceptor] = []

    /// Changes what a paused listener will accept with, and returns whether it is paused.
    @discardableResult
    mutating func updateIfPaused(_ change: (inout BoundListener) -> Void) -> Bool {
        guard var paused = self.acceptor as? PausedAcceptor else { return false }
        change(&paused.bound)
        self.acceptor = paused
        return true
    }

    /// Stops accepting connections.
    ///
    /// `waitForEventLoops` waits for every event loop to run once.
    func close(waitForEventLoops: () async -> Void) async {
        for acceptor in self.quicAcceptors { await acceptor.close() }
        await self.acceptor?.close(waitForEventLoops: waitForEventLoops)
    }
}

/// A listener whose socket is bound but not yet accepting.
struct BoundListener: Sendable {
    var listener: Listener
    var socket: ListeningSocket
    var settings: ListenerSettings
    /// The HTTP/3 sockets.
    ///
    /// Those opened by this node close when they are deallocated.
    var quicSockets: [QUICSockets] = []
}

/// Stands in for the acceptor of a listener whose clients wait in the kernel's queue until the node can serve.
struct PausedAcceptor: ConnectionAcceptor {
    var bound: BoundListener

    var hasSocketFailed: Bool { false }

    func close(waitForEventLoops: () async -> Void) async { self.bound.socket.close() }
}

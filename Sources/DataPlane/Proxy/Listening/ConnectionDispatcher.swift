import Backends
import Base
import EventLoops
import Glibc
import HTTPWire
import NIOCore

/// Hands accepted connections to one listener on one event loop.
struct ConnectionDispatcher: Sendable {
    let worker: Worker
    let listener: PerLoopListenerState

    /// Takes ownership of a connection and serves it.
    ///
    /// Callable from any thread.
    ///
    /// - Parameters:
    ///   - connection: The accepted socket.
    ///   - onReachedEventLoop: Called when the connection reaches its event loop, even if it is closed by then.
    ///   - onClose: Called when the connection closes.
    func dispatch(
        _ connection: AcceptedSocket,
        onReachedEventLoop: (@Sendable () -> Void)? = nil,
        onClose: (@Sendable () -> Void)?
    ) {
        let loop = self.worker.epollLoop
        self.worker.assignedClients.forceAcquire()
        let onClose: @Sendable () -> Void = { [assigned = self.worker.assignedClients] in
            assigned.release()
            onClose?()
        }
        guard !loop.inEventLoop else {
            self.serve(connection, on: loop, onReachedEventLoop: onReachedEventLoop, onClose: onClose)
            return
        }
        loop.execute { self.serve(connection, on: loop, onReachedEventLoop: onReachedEventLoop, onClose: onClose) }
    }

    private func serve(
        _ connection: AcceptedSocket,
        on loop: EpollEventLoop,
        onReachedEventLoop: (@Sendable () -> Void)?,
        onClose: (@Sendable () -> Void)?
    ) {
        onReachedEventLoop?()
        loop.activity.advance()
        guard !self.worker.isStopped, !connection.wasReset,
            !self.listener.rejectIfDeniedOrBanned(connection.clientAddress?.address)
        else {
            close(connection.socket)
            onClose?()
            return
        }
        let client = SocketConnection(connection.socket, of: connection.clientAddress, on: loop, whenClosed: onClose)
        let listener = self.listener
        self.worker.unloggedFailures.addIfAtConnectionLimit(listener)
        // TLS and overload rejection need a channel pipeline.
        guard listener.current.settings.tls == nil, self.worker.canAcceptClient else {
            client.serve {
                try ClientChannelInitializer.configure($0, from: connection.clientAddress?.address, dispatcher: self)
            }
            return
        }
        // Check the protocol for each connection, since a reload may have switched the listener between HTTP and TCP.
        if let router = listener.current.settings.tcpRouter {
            TCPProxyStream.begin(on: client, dispatcher: self, router: router)
        } else {
            let isProxied: Bool = listener.current.settings.peerPolicy.proxyProtocolPeers.contains(
                connection.clientAddress?.address
            )
            let http = ClientConnection(worker: self.worker, listener: listener, expectsProxyHeader: isProxied)
            http.begin(on: client)
            if isProxied { client.delegate = ProxyProtocolHeaderReader(for: http) }
        }
        client.open()
        client.delegate?.connected()
    }
}

extension [ConnectionDispatcher] {
    /// Returns the loop whose turn it is, unless one of a few others has fewer clients.
    ///
    /// Rotation alone lets long connections pile up on some loops when short ones come between them.
    func leastLoaded(turn: Int) -> ConnectionDispatcher {
        var best: Int = turn % self.count
        let start: Int = Int(HashMixer.mix(UInt64(turn)) % UInt64(self.count))
        for step in 0..<Swift.min(4, self.count) {
            let other: Int = (start + step) % self.count
            if self[other].worker.assignedClients.count < self[best].worker.assignedClients.count { best = other }
        }
        return self[best]
    }
}

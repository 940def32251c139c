import Base
import HTTPWire

/// Backend connections pinned to one client by connection-based authentication such as NTLM.
///
/// The backend attributes every request on them to that user, so no other client connection may use them. Confined to
/// its event loop.
final class PinnedConnections {
    /// The client that owns the connections.
    ///
    /// A downstream proxy may carry many clients on one connection.
    let client: IPAddress?
    /// The open connections, newest last.
    private var connections: [UpstreamHandler] = []
    private(set) var isClosed = false

    init(of client: IPAddress?) { self.client = client }

    /// Returns the pool's backend that the client last authenticated with, if any.
    func backend(in pool: LoopPool) -> LoopBackend? { self.connections.last { $0.pool === pool }?.backend }

    fileprivate func add(_ upstream: UpstreamHandler) {
        self.connections.append(upstream)
        upstream.pinnedTo = self
        upstream.pool.hasDedicatedConnections = true
    }

    /// Removes a closed backend connection from the pinned connections.
    func remove(_ upstream: UpstreamHandler) { self.connections.removeAll { $0 === upstream } }

    /// Closes the idle connections now, and the busy ones when they finish.
    ///
    /// Called when the client disconnects.
    func close() {
        self.isClosed = true
        for upstream in self.connections {
            upstream.pool.takeIdle(backend: upstream.backend) { $0 === upstream }?.close()
        }
    }
}

extension ClientConnection {
    /// The pinned connections of the current request's client, if any.
    var pinnedConnections: PinnedConnections? {
        let login = self.latestPinnedConnections
        return login?.client == self.client.address ? login : nil
    }

    /// The pinned connections of the latest client on this connection, or on this stream's parent connection.
    private var latestPinnedConnections: PinnedConnections? {
        get {
            if let stream = self.stream {
                stream.peer.perClientUpstreams.pinnedConnections
            } else {
                self.perClientUpstreams.pinnedConnections
            }
        }
        set {
            if let stream = self.stream {
                stream.peer.perClientUpstreams.pinnedConnections = newValue
            } else {
                self.perClientUpstreams.pinnedConnections = newValue
            }
        }
    }

    /// Pins a backend connection to this client once either side starts connection-based authentication.
    func pin(_ upstream: UpstreamHandler) {
        // An HTTP/2 stream is never reused.
        guard upstream.pinnedTo == nil, !upstream.isHTTP2Stream else { return }
        if let login = self.pinnedConnections {
            login.add(upstream)
            return
        }
        let (previous, login) = (self.latestPinnedConnections, PinnedConnections(of: self.client.address))
        self.latestPinnedConnections = login
        login.add(upstream)
        previous?.close()
    }
}

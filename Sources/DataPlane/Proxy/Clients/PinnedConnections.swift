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
    let clientAddress: IPAddress?
    /// The open backend connections pinned to the client, newest last.
    private var connections: [UpstreamConnection] = []
    private(set) var isClosed = false

    init(of client: IPAddress?) { self.clientAddress = client }

    /// Returns the pool's backend that the client last authenticated with, if any.
    func pinnedBackend(in pool: PerLoopPoolState) -> PerLoopBackendState? {
        self.connections.last { $0.pool === pool }?.backend
    }

    fileprivate func add(_ upstream: UpstreamConnection) {
        self.connections.append(upstream)
        upstream.pinnedConnectionSet = self
        upstream.pool.mayHavePerClientOrHostConnections = true
    }

    /// Removes a closed backend connection from the pinned connections.
    func remove(_ upstream: UpstreamConnection) { self.connections.removeAll { $0 === upstream } }

    /// Closes the idle connections now, and the busy ones when they finish.
    ///
    /// Called when the client disconnects.
    func close() {
        self.isClosed = true
        for upstream in self.connections {
            upstream.pool.takeIdleConnection(backend: upstream.backend) { $0 === upstream }?.close()
        }
    }
}

extension ClientConnection {
    /// The backend connections that NTLM or similar authentication has pinned to the current request's client, if any.
    var pinnedConnections: PinnedConnections? {
        let login = self.pinnedConnectionsOfLastClient
        return login?.clientAddress == self.client.address ? login : nil
    }

    /// The backend connections pinned by NTLM or similar authentication to the latest client on this connection, or on
    /// this stream's parent connection.
    private var pinnedConnectionsOfLastClient: PinnedConnections? {
        get {
            if let stream = self.stream {
                stream.clientInfo.dedicatedUpstreams.pinnedConnections
            } else {
                self.dedicatedUpstreams.pinnedConnections
            }
        }
        set {
            if let stream = self.stream {
                stream.clientInfo.dedicatedUpstreams.pinnedConnections = newValue
            } else {
                self.dedicatedUpstreams.pinnedConnections = newValue
            }
        }
    }

    /// Pins a backend connection to this client once either side starts connection-based authentication.
    func pin(_ upstream: UpstreamConnection) {
        // Do not pin an HTTP/2 stream, since it is never reused.
        guard upstream.pinnedConnectionSet == nil, !upstream.isHTTP2Stream else { return }
        if let login = self.pinnedConnections {
            login.add(upstream)
            return
        }
        let (previous, login) = (
            self.pinnedConnectionsOfLastClient, PinnedConnections(of: self.client.address)
        )
        self.pinnedConnectionsOfLastClient = login
        login.add(upstream)
        previous?.close()
    }
}

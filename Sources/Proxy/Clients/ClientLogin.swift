import Base
import HTTPWire

/// The connections to backends that a client may have logged in, as NTLM does: whatever comes over one of them is taken for that
/// user's, so that they serve only requests of the client's own connection.
///
/// Confined to its event loop.
final class ClientLogin {
    /// Whose requests may use them: a proxy sends those of many clients over one connection.
    let client: IPAddress?
    /// Those that are not over, the newest last.
    private var connections: [UpstreamHandler] = []
    /// Whether nobody may use them any more.
    private(set) var isOver = false

    init(of client: IPAddress?) { self.client = client }

    /// The backend of a pool at which the client has logged in last; nil for none.
    func backend(in pool: LoopPool) -> LoopBackend? { self.connections.last { $0.pool === pool }?.backend }

    fileprivate func add(_ upstream: UpstreamHandler) {
        self.connections.append(upstream)
        upstream.login = self
        upstream.pool.keepsApart = true
    }

    /// Forgets a connection that has ended.
    func remove(_ upstream: UpstreamHandler) { self.connections.removeAll { $0 === upstream } }

    /// The client has gone: closes the connections that were kept for it, and those in use when they are done.
    func end() {
        self.isOver = true
        for upstream in self.connections {
            upstream.pool.takeIdle(backend: upstream.backend) { $0 === upstream }?.close()
        }
    }
}

extension ClientConnection {
    /// The logins of the present request's client; nil for none.
    var login: ClientLogin? {
        let login = self.latestLogin
        return login?.client == self.client.address ? login : nil
    }

    /// Those of the client that came last over this connection, or over that of this stream.
    private var latestLogin: ClientLogin? {
        get { if let stream = self.stream { stream.peer.announced.login } else { self.announced.login } }
        set {
            if let stream = self.stream {
                stream.peer.announced.login = newValue
            } else {
                self.announced.login = newValue
            }
        }
    }

    /// A connection to a backend gets a login of this client, or offers one: nobody else may use it from now on.
    func logIn(_ upstream: UpstreamHandler) {
        // A stream of HTTP/2 serves one request.
        guard upstream.login == nil, !upstream.isStream else { return }
        if let login = self.login {
            login.add(upstream)
            return
        }
        let (former, login) = (self.latestLogin, ClientLogin(of: self.client.address))
        self.latestLogin = login
        login.add(upstream)
        former?.end()
    }
}

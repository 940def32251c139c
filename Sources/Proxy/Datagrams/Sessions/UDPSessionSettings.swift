import ApusConfiguration
import EventLoops
import Routing

/// The compiled session settings of a UDP listener.
struct UDPSessionSettings: Sendable {
    /// The routes, each with the index of its pool.
    private let routes: [(client: ClientCondition?, pool: Int)]
    /// The session idle timeout in nanoseconds.
    let idleTimeout: UInt64
    /// The maximum number of concurrent sessions, split equally between event loops.
    let maxSessions: Int
    /// The number of responses expected per client datagram.
    ///
    /// If nil, only the idle timeout ends a session.
    let responsesPerRequest: Int?

    /// Compiles the listener's session settings, or returns nil if it is not a UDP listener.
    init?(_ listener: Listener) {
        guard let sessions = listener.sessions else { return nil }
        self.routes = listener.routes.compactMap { route in
            route.forwardOnlyPoolIndex.map { (route.match.client.map { ClientCondition($0) }, $0) }
        }
        self.idleTimeout = listener.timeouts.idle.nanoseconds
        self.maxSessions = sessions.limit
        self.responsesPerRequest = sessions.responses
    }

    /// The index of a client's pool; nil when no route matches.
    func poolIndex(for client: RawSocketAddress) -> Int? {
        self.routes.first { $0.client?.matches(client.address) != false }?.pool
    }
}

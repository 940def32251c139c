import ApusConfiguration
import Base
import EventLoops
import Routing

/// The compiled session settings of a UDP listener.
struct UDPSessionSettings: Sendable {
    /// The UDP routes, each with a client condition and either a pool index or a weighted traffic split.
    private let routes: [(client: ClientAddressCondition?, pool: Int?, split: WeightedSplit?)]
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
        guard let sessions = listener.udpSessionLimits else { return nil }
        self.routes = listener.routes.map { route in
            let split: WeightedSplit? =
                if case .split(let shares, _) = route.target { WeightedSplit(shares) } else { nil }
            return (
                route.match.clientAddress.map { ClientAddressCondition($0) }, route.poolIndexIfOnlyForwarding, split
            )
        }
        self.idleTimeout = listener.timeouts.idle.nanoseconds
        self.maxSessions = sessions.maxConcurrentSessions
        self.responsesPerRequest = sessions.expectedResponsesPerDatagram
    }

    /// Returns the index of the first route that matches a client, if any.
    func routeIndex(for client: @autoclosure () -> IPAddress?) -> Int? {
        self.routes.firstIndex { $0.client?.matches(client()) != false }
    }

    /// Returns the index of a route's pool.
    ///
    /// If the route splits traffic between pools, `hash` selects one.
    func poolIndex(ofRoute index: Int, hash: @autoclosure () -> Int) -> Int? {
        self.routes[index].pool ?? self.routes[index].split?.target(for: UInt64(truncatingIfNeeded: hash()))?.poolIndex
    }
}

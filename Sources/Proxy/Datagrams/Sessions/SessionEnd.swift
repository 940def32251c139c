/// Why a session of UDP is over.
enum SessionEnd: UInt8, CaseIterable, Sendable {
    /// Each datagram of the client has its answers.
    case answered
    /// Neither side sent anything for a while.
    case idle
    /// Neither side sent anything for a while, though answers were still expected.
    case unanswered
    /// The listener's session limit was reached, and this was the oldest session of a client that has not proven its address.
    case replaced
    /// No backend of the pool is usable, or all refused.
    case noBackend
    case backendsFull
    /// The node has no descriptor, port or memory for another socket.
    case resourcesExhausted
    case shutdown

    /// The name in metrics and in the access log.
    var name: StaticString {
        switch self {
        case .answered: "answered"
        case .idle: "idle"
        case .unanswered: "unanswered"
        case .replaced: "replaced"
        case .noBackend: "no_backend"
        case .backendsFull: "backends_full"
        case .resourcesExhausted: "resources_exhausted"
        case .shutdown: "shutdown"
        }
    }
}

/// Why a datagram was lost.
enum DatagramLoss: UInt8, CaseIterable, Sendable {
    /// The listener's session limit was reached, and no session could be replaced.
    case sessionLimit
    /// Its session found no backend.
    case noBackend
    /// The kernel did not accept it for sending to the backend.
    case toBackend
    /// The kernel did not accept it for sending to the client.
    case toClient
    /// No route matches its client.
    case noRoute
    /// New sessions come faster than the listener's `rate_limit`.
    case rateLimited
    /// The client has as many sessions as the listener's `client_limit`.
    case clientLimit
    /// The listener takes nothing from the client's address.
    case turnedAway

    var name: StaticString {
        switch self {
        case .sessionLimit: "session_limit"
        case .noBackend: "no_backend"
        case .turnedAway: "turned_away"
        case .toBackend: "to_backend"
        case .toClient: "to_client"
        case .noRoute: "no_route"
        case .rateLimited: "rate_limited"
        case .clientLimit: "client_limit"
        }
    }
}

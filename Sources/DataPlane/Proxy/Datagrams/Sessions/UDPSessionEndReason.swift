/// The reason a UDP session ended.
enum UDPSessionEndReason: UInt8, CaseIterable, Sendable {
    /// All expected responses arrived.
    case answered
    /// The idle timeout expired.
    case idle
    /// The idle timeout expired with responses outstanding.
    case unanswered
    /// The listener reached its session limit and evicted this session, the oldest whose source address might be
    /// spoofed.
    case evicted
    /// No backend of the pool is usable, or all refused.
    case noBackend
    case backendsFull
    /// The node has no descriptor, port or memory for another socket.
    case resourcesExhausted
    case shutdown
    /// The client was banned or removed from `accept_from`.
    case denied

    /// The name in metrics and in the access log.
    var name: StaticString {
        switch self {
        case .answered: "answered"
        case .idle: "idle"
        case .unanswered: "unanswered"
        case .evicted: "replaced"
        case .noBackend: "no_backend"
        case .backendsFull: "backends_full"
        case .resourcesExhausted: "resources_exhausted"
        case .shutdown: "shutdown"
        case .denied: "denied"
        }
    }
}

/// The reason a datagram was dropped.
enum DatagramDropReason: UInt8, CaseIterable, Sendable {
    /// The listener's session limit was reached, and no session could be replaced.
    case sessionLimit
    /// No backend was available.
    case noBackend
    /// Sending to the backend failed.
    case backendSendFailed
    /// Sending to the client failed.
    case clientSendFailed
    /// No route matches the datagram's source address.
    case noRoute
    /// The rate of new sessions exceeds the listener's `rate_limit`.
    case rateLimited
    /// The client has as many sessions as the listener's `client_limit`.
    case clientLimit
    /// The listener denies the client's address.
    case addressDenied

    var name: StaticString {
        switch self {
        case .sessionLimit: "session_limit"
        case .noBackend: "no_backend"
        case .addressDenied: "turned_away"
        case .backendSendFailed: "to_backend"
        case .clientSendFailed: "to_client"
        case .noRoute: "no_route"
        case .rateLimited: "rate_limited"
        case .clientLimit: "client_limit"
        }
    }
}

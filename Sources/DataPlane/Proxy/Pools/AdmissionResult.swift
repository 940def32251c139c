/// The outcome of asking a pool for a backend.
enum AdmissionResult: ~Copyable {
    /// The lease's pool differs from the one that was asked if a reload has replaced that.
    case lease(BackendLease)
    case wait(WaitReason)
    /// The caller would have to wait for something that it may not wait for.
    case rejected(WaitReason)
}

/// The reason why a pool cannot provide a backend now.
enum WaitReason {
    /// The pool or all its eligible backends are at `max_connections`, or earlier requests are queued.
    case capacity
    /// A backend has room, but the cluster has yet to grant this node the slot.
    case quota
    /// A backend that could be chosen has no health check result yet.
    case firstCheck
    /// The active backend of a `single_active` pool is changing, or this node cannot be sure of it.
    case switchover
    /// No eligible backend is left.
    case recovery
}

/// The kind of traffic that needs a backend, which decides what it may wait for.
enum AdmissionCaller {
    /// An HTTP request that has no running attempt.
    case request
    case tcpStream
    case udpSession
    /// A hedge, or a retry after a status or `per_try_timeout`; without it, the running attempt continues.
    case extraAttempt
    case mirror

    func mayWait(for reason: WaitReason) -> Bool {
        switch self {
        case .request: true
        case .tcpStream: reason != .recovery
        case .udpSession, .extraAttempt, .mirror: reason == .quota
        }
    }

    /// Whether the caller waits for a first health check even in a pool that would use the unchecked backend.
    var avoidsUncheckedBackends: Bool {
        switch self {
        case .tcpStream: true
        case .request, .udpSession, .extraAttempt, .mirror: false
        }
    }
}

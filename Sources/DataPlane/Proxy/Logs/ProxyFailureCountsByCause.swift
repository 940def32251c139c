import ApusConfiguration
import Backends
import Base
import Routing

/// Counts failed requests, TCP connections and UDP sessions by cause until ``FailureLogger`` logs them.
struct ProxyFailureCountsByCause: Sendable {
    /// The key by which failures are grouped.
    ///
    /// Each distinct value gets one log line.
    enum Kind: Hashable, Sendable {
        /// An attempt failed at a backend, even if a retry then succeeded.
        case backend(pool: String, name: String, address: Endpoint, BackendFailure)
        /// The node could not serve a client, and no single backend is the cause.
        case unserved(listener: String, pool: String?, LocalResponseReason)
        /// A UDP listener had no room for another session.
        case sessionLimit(listener: String)
        /// A UDP listener evicted a session to make room for another.
        case sessionEvicted(listener: String)
        /// A UDP session ended because its pool had no capacity.
        case backendsFull(listener: String, pool: String)
        /// A connection took the last slot of a listener's `max_connections`.
        case connectionLimit(listener: String)
        /// A `files` route could not serve a file, even if its pool then served the request.
        case staticFile(directory: String, cause: String)
        /// A backend closed a reused connection, and the request could not be repeated.
        case closedOnReuse(pool: String)
        /// A request body was not searched for its hash key, because its pool had used its share of the request buffers.
        case requestBuffersFull(pool: String)
        /// A script wrote to standard error; the entry has the latest script and text.
        case scriptError(pool: String, backend: String)
        /// The root of a FastCGI application with `resolve_root: true` cannot be resolved; the entry has the error.
        case unresolvedRoot(String)
        /// A peer that `accept_proxy` does not list sent a PROXY header; the entry has the latest peer.
        case unexpectedProxyHeader(listener: String)
        /// All further kinds of failure, once ``maxDistinctFailureKinds`` distinct ones are being counted.
        case other
    }

    struct Entry: Sendable, Equatable {
        var count = 0
        /// The HTTP protocol rule that the backend's response violated, or the timeout that it exceeded.
        var violatedRule: String?
    }

    /// The maximum number of distinct failure kinds.
    ///
    /// Further kinds are counted together as `other`.
    static let maxDistinctFailureKinds = 256

    private(set) var entries: [Kind: Entry] = [:]

    mutating func add(_ kind: Kind, count: Int = 1, violatedRule: String? = nil) {
        guard self.entries.count < Self.maxDistinctFailureKinds || self.entries[kind] != nil else {
            self.entries[.other, default: Entry()].count += count
            return
        }
        self.entries[kind, default: Entry()].count += count
        if let violatedRule { self.entries[kind]?.violatedRule = violatedRule }
    }

    /// Counts a failed attempt, unless the backend sent a valid response.
    mutating func add(_ failure: BackendFailure, of backend: SharedBackendState, pool: String, cause: String? = nil) {
        if case .status = failure { return }
        self.add(.backend(pool: pool, name: backend.name, address: backend.endpoint, failure), violatedRule: cause)
    }

    /// Counts an error that prevented serving a client, unless the client caused it or it is routine.
    mutating func add(_ reason: LocalResponseReason, listener: String, pool: String?, cause: String? = nil) {
        if reason.remedy != nil { self.add(.unserved(listener: listener, pool: pool, reason), violatedRule: cause) }
    }

    /// Counts the reason for which an exchange failed.
    mutating func add(_ reason: LocalResponseReason, _ detail: InvalidResponseError?, of exchange: Exchange) {
        let (listener, pool) = (exchange.connection.listener.name, exchange.pool?.settings.name)
        guard reason.isBackendFailure else {
            return self.add(reason, listener: listener, pool: pool, cause: detail?.violatedRule)
        }
        guard let pool, let backend = exchange.backend?.shared else {
            return self.add(.unserved(listener: listener, pool: pool, reason), violatedRule: detail?.violatedRule)
        }
        // The failed backend attempt has usually been counted already, so count it here only if this kind of failure has no entry yet.
        let kind = Kind.backend(pool: pool, name: backend.name, address: backend.endpoint, BackendFailure(reason))
        self.add(
            kind,
            count: self.entries[kind] == nil ? 1 : 0,
            violatedRule: detail?.violatedRule ?? reason.timeoutCause
        )
    }

    /// Counts the end of a UDP session, unless the reason is routine.
    mutating func add(_ endReason: UDPSessionEndReason, of session: DatagramSession) {
        var listener: String { session.listener.listener.name }
        var pool: String { session.pool.settings.name }
        switch endReason {
        case .answered, .idle, .shutdown, .denied: break
        case .unanswered:
            guard let backend = session.backend else { break }
            self.add(.timeout, of: backend.shared, pool: pool, cause: LocalResponseReason.idleTimeout.timeoutCause)
        case .evicted: self.add(.sessionEvicted(listener: listener))
        case .backendsFull: self.add(.backendsFull(listener: listener, pool: pool))
        case .noBackend: self.add(.noBackend, listener: listener, pool: pool)
        case .resourcesExhausted: self.add(.resourcesExhausted, listener: listener, pool: pool)
        }
    }

    /// Records a connection limit failure if the listener has reached `max_connections`.
    mutating func addIfAtConnectionLimit(_ listener: PerLoopListenerState) {
        let slots = listener.current.settings.concurrencyLimits.connectionLimiter
        guard slots.hasLimit, slots.remainingConnections == 0 else { return }
        self.add(.connectionLimit(listener: listener.name))
    }

    mutating func remove(_ kind: Kind) { self.entries[kind] = nil }

    /// Removes and returns all counts.
    mutating func takeAllCounts() -> ProxyFailureCountsByCause {
        defer { self = ProxyFailureCountsByCause() }
        return self
    }
}

extension LocalResponseReason {
    /// The advice to log with this error, or nil if the error is not logged or another log message covers it.
    var remedy: String? {
        switch self {
        case .noBackend: "run 'apus pools' to see why no backend is usable"
        case .queueFull: "add backends, or raise 'max_connections' or the pool's 'queue.limit'"
        case .queueTimeout: "add backends, or raise 'max_connections' or the pool's 'queue.timeout'"
        case .requestLimit: "add nodes, or raise 'max_requests' of the listener or node"
        case .resourcesExhausted: "raise LimitNOFILE=, add memory, or add backend addresses if source ports ran out"
        case .uploadStorage: "provide more free space in a writable node.state_directory"
        case .proxyLoopDetected: "forwarding loop: point the pool at the backends instead of Apus"
        case .authUnavailable: "check the forward_auth service, JWKS source or OIDC provider"
        case .internalError: "report this bug with the node's log"
        default: nil
        }
    }
}

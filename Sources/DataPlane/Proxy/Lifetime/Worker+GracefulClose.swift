import Base

/// Selects client connections to close gracefully, so that their clients reconnect.
extension Worker {
    /// Nanoseconds that a drain waits for the next request on an HTTP/1 connection that is marked for graceful close.
    private static let drainIdleTimeout: UInt64 = 5_000_000_000

    /// Gracefully closes the client connections that have reached their maximum age.
    ///
    /// Each new request checks the age too, so this catches the connections on which none arrives.
    func closeExpiredConnections() {
        guard
            self.listeners.contains(where: {
                $0.current.settings.limitsAndTimeouts.connectionLifetimeLimits.age != .max
            })
        else { return }
        let now = self.now
        self.clients.forEachClosableConnection {
            if $0.lifetime.isExpired(
                limits: $0.listener.current.settings.limitsAndTimeouts.connectionLifetimeLimits,
                now: now
            ) {
                $0.closeGracefully()
            }
        }
    }

    /// Gracefully closes the client connections that are now due, so that a drain spreads its closes over `window`
    /// nanoseconds.
    func closeConnectionsGracefully(drainStartedAt start: UInt64, spreadOver window: UInt64) {
        let now = self.now
        self.clients.forEachClosableConnection { connection in
            guard connection.lifetime.isDueToClose(drainStartedAt: start, drainWindow: window, now: now) else { return }
            connection.closeGracefully()
            connection.closeIfIdle(for: Self.drainIdleTimeout, now: now)
        }
    }

    func activeConnectionCounts(onListener listenerName: String) -> ActiveConnectionCounts {
        var counts = ActiveConnectionCounts()
        self.forEachActiveConnection(onListener: listenerName) {
            if $0.lifetime.isMarkedForClose { counts.markedForClose += 1 } else { counts.notMarkedForClose += 1 }
        }
        return counts
    }

    /// Gracefully closes this event loop's share of a random sample of a listener's active connections.
    ///
    /// `remainingToClose` holds the number of connections still to close, and the number still to choose from on all remaining
    /// loops.
    ///
    /// - Returns: The updated numbers, to pass to the next event loop.
    func closeRandomConnections(_ remainingToClose: (count: Int, candidates: Int), onListener listenerName: String) -> (
        count: Int, candidates: Int
    ) {
        var left = remainingToClose
        self.forEachActiveConnection(onListener: listenerName) { connection in
            guard !connection.lifetime.isMarkedForClose else { return }
            if Int.random(in: 0..<max(1, left.candidates), using: &self.random) < left.count {
                connection.closeGracefully()
                left.count -= 1
            }
            left.candidates -= 1
        }
        return left
    }

    private func forEachActiveConnection(
        onListener listenerName: String,
        _ body: (any GracefullyClosableConnection) -> Void
    ) {
        let now = self.now
        self.clients.forEachClosableConnection {
            if $0.isActive(now: now), $0.listener.name == listenerName { body($0) }
        }
    }
}

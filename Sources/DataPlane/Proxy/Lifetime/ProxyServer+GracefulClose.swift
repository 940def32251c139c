import ApusConfiguration
import Backends
import NIOConcurrencyHelpers
package import NIOCore

/// The numbers of HTTP client connections with a recent or unfinished request.
package struct ActiveConnectionCounts: Sendable, Equatable {
    /// The number of active connections that are not marked for graceful close.
    package var notMarkedForClose: Int
    /// The number of connections that are marked for graceful close but still open.
    package var markedForClose: Int

    package init(keptOpen: Int = 0, markedForClose: Int = 0) {
        (self.notMarkedForClose, self.markedForClose) = (keptOpen, markedForClose)
    }

    package var total: Int { self.notMarkedForClose + self.markedForClose }

    package mutating func add(_ other: Self) {
        self.notMarkedForClose += other.notMarkedForClose
        self.markedForClose += other.markedForClose
    }
}

/// Closes client connections gracefully, so that the layer 4 load balancer can move their clients.
extension ProxyServer {
    /// Gracefully closes the client connections that have reached `limits.connection_age`.
    package func closeExpiredConnections() async {
        guard self.overloadMonitor.connectionSemaphore.count > 0 else { return }
        for worker in self.workers { try? await worker.eventLoop.submit { worker.closeExpiredConnections() }.get() }
    }

    /// Gracefully closes the client connections that are now due, so that a drain spreads its closes over `window`.
    package func closeConnectionsGracefully(drainStartedAt start: NIODeadline, spreadOver window: Duration) async {
        for worker in self.workers {
            try? await worker.eventLoop.submit {
                worker.closeConnectionsGracefully(
                    drainStartedAt: start.uptimeNanoseconds,
                    spreadOver: window.nanoseconds
                )
            }.get()
        }
    }

    /// Counts the active connections of each listener that has `rebalance: true`, by name.
    package func rebalanceableConnectionCounts() async -> [String: ActiveConnectionCounts] {
        var counts: [String: ActiveConnectionCounts] = [:]
        for name in self.state.withLockedValue({
            $0.configuration.listeners.filter(\.rebalancesConnections).map(\.name)
        }) {
            for worker in self.workers {
                let part = try? await worker.eventLoop.submit { worker.activeConnectionCounts(onListener: name) }.get()
                counts[name, default: ActiveConnectionCounts()].add(part ?? ActiveConnectionCounts())
            }
        }
        return counts
    }

    /// Gracefully closes `count` connections, chosen at random from a listener's `candidateCount` active ones.
    package func closeConnectionsGracefully(count: Int, among candidateCount: Int, onListener listener: String) async {
        var left = (count: count, candidates: candidateCount)
        for worker in self.workers where left.count > 0 {
            left =
                (try? await worker.eventLoop.submit { [left] in
                    worker.closeRandomConnections(left, onListener: listener)
                }
                .get()) ?? left
        }
    }
}

import Backends
import NIOConcurrencyHelpers
import Systemd

/// Decides when a node leaves new connections on shared sockets to the host's other instances.
///
/// A node that is full, unready or stopping accepts only while no other instance can take the connections.
package final class SharedSocketAcceptPolicy: Sendable {
    enum Phase {
        case serving
        /// The shutdown notice period is over, and the node waits for its connections to end.
        case stopping
        /// The node is about to exit, and leaves new connections in the listen backlog for the process that replaces
        /// it.
        case paused
    }

    private struct State {
        var phase = Phase.serving
        var isOtherInstanceAccepting = false
        var prefersOtherInstance = false
        /// Incremented whenever the node's shutdown `phase` changes, to identify the connections accepted before the
        /// change.
        var phaseGeneration = 0
        var openCount = 0
        var earlierPhaseConnectionCount = 0
    }

    private let state = NIOLockedValueBox(State())
    private let connectionSemaphore: NonBlockingSemaphore

    /// Creates the accept policy, where `connectionSemaphore` is the node's limit on client connections.
    init(connectionCounter: NonBlockingSemaphore) {
        self.connectionSemaphore = connectionCounter
    }

    /// Records whether another Apus instance on this host accepts connections, and whether one is ready while this node
    /// is not.
    package func recordOtherInstanceStatus(isAccepting: Bool, isPreferred: Bool) {
        self.state.withLockedValue {
            ($0.isOtherInstanceAccepting, $0.prefersOtherInstance) = (isAccepting, isPreferred)
        }
    }

    func enter(_ phase: Phase) {
        self.state.withLockedValue {
            ($0.phase, $0.phaseGeneration, $0.earlierPhaseConnectionCount) = (
                phase, $0.phaseGeneration + 1, $0.openCount
            )
        }
    }

    var isOtherInstanceAccepting: Bool { self.state.withLockedValue { $0.isOtherInstanceAccepting } }

    /// Whether the node accepts on shared sockets even when another instance on the host could take the connections.
    var acceptsRegardlessOfOtherInstances: Bool {
        self.state.withLockedValue { self.acceptsRegardlessOfOtherInstances($0) }
    }

    /// Whether the node may accept another connection on a socket.
    func mayAccept(on socket: CInt) -> Bool {
        self.state.withLockedValue {
            $0.phase != .paused
                && (self.acceptsRegardlessOfOtherInstances($0)
                    || !InterprocessStatusFlags.isSetByOther(.accepting, on: socket))
        }
    }

    private func acceptsRegardlessOfOtherInstances(_ state: State) -> Bool {
        // Take the larger count, since `connectionSemaphore` omits accepted connections that have not reached their event
        // loop.
        state.phase == .serving && !state.prefersOtherInstance
            && max(state.openCount, self.connectionSemaphore.count) < self.connectionSemaphore.capacity
    }

    /// The number of open connections accepted on sockets shared with other instances, and how many of them predate the
    /// current shutdown `phase`.
    var openConnectionCounts: (open: Int, earlier: Int) {
        self.state.withLockedValue { ($0.openCount, $0.earlierPhaseConnectionCount) }
    }

    /// Counts a new connection, and returns a token to pass to ``connectionClosed(phaseGeneration:)``.
    func connectionOpened() -> Int {
        self.state.withLockedValue { state in
            state.openCount += 1
            return state.phaseGeneration
        }
    }

    func connectionClosed(phaseGeneration: Int) {
        self.state.withLockedValue { state in
            state.openCount -= 1
            if phaseGeneration != state.phaseGeneration { state.earlierPhaseConnectionCount -= 1 }
        }
    }
}

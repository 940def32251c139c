import Backends
import EventLoops
import NIOConcurrencyHelpers
import NIOCore
package import Systemd

/// Graceful shutdown of listeners and client connections.
extension ProxyServer {
    /// Nanoseconds of inactivity after which a draining connection is closed.
    private static let drainIdleTimeout: UInt64 = 1_000_000_000
    /// How long before the drain deadline the node stops accepting on shared sockets, so that the last requests can
    /// finish.
    private static let stopAcceptingLeadTime = Duration.seconds(2)
    /// The minimum time allowed for a request accepted during graceful shutdown, even beyond the drain deadline.
    ///
    /// New clients wait in the listen backlog meanwhile, since systemd starts the next process only after this one
    /// exits.
    private static let gracePeriodForRequestsDuringDrain = Duration.seconds(5)
    /// The longest time that a stopping node pauses accepting while it waits for its last connections to close.
    ///
    /// If some stay open, it accepts again for at least as long, so that new clients do not stall in the listen
    /// backlog.
    private static let maxAcceptPauseDuringShutdown = Duration.seconds(1)

    /// Whether this process accepts on the listening sockets shared through systemd, so that other Apus processes may stop.
    package var isAcceptingOnSharedSockets: Bool {
        self.sharedSocketPolicy.acceptsRegardlessOfOtherInstances
            && self.clusterBridge.acceptState.shouldAccept(at: NIODeadline.now().uptimeNanoseconds)
            && self.state.withLockedValue { state in
                state.areAllListenersAccepting && state.listeners.contains(where: \.isSocketInherited)
                    && state.listeners.allSatisfy { $0.acceptor?.hasSocketFailed == false }
            }
    }

    /// Whether one of the node's listeners uses an inherited socket.
    package func hasListener(on socket: InheritedSocket) -> Bool {
        self.state.withLockedValue {
            $0.listeners.contains { $0.isSocketInherited && socket.matches($0.configuration) }
        }
    }

    /// Returns the number of open client connections and UDP sessions, and the number of connections ever accepted.
    package func clientConnectionCounts() async -> (open: Int, accepted: UInt64) {
        var (open, accepted) = (0, UInt64(0))
        for worker in self.workers {
            let counts = try? await worker.eventLoop.submit {
                (worker.clientCount, worker.listeners.reduce(UInt64(0)) { $0 &+ $1.metrics.acceptedConnections })
            }.get()
            open += counts?.0 ?? 0
            accepted &+= counts?.1 ?? 0
        }
        return (max(open, self.sharedSocketPolicy.openConnectionCounts.open), accepted)
    }

    /// Closes the listeners.
    ///
    /// Existing connections close after their next response.
    package func stopAccepting() async { await self.closeListeners(keeping: .nothing) }

    /// Closes the listeners, and waits until all client connections have closed or the deadline passes.
    ///
    /// Keep-alive connections are closed only after one idle second, to avoid losing a request in transit. WebSockets
    /// and idle TCP streams are closed gradually in the last third of the time.
    ///
    /// - Returns: The client connections, and the exchanges and streams, that remain at the deadline.
    package func drain(deadline: ContinuousClock.Instant) async -> (clients: Int, exchanges: Int) {
        let closer: Task<Void, Never> = Task { await self.closeLongLivedConnections(before: deadline) }
        defer { closer.cancel() }
        if self.state.withLockedValue({ $0.listeners.contains { $0.isSocketInherited && $0.acceptor != nil } }) {
            let start = NIODeadline.now()
            await self.serveSharedSocketsDuringShutdown(
                until: deadline - min(Self.stopAcceptingLeadTime, (deadline - .now) / 2)
            )
            await self.stopAccepting()
            await self.waitForRequestsBegunDuringDrain(drainStart: start, deadline: deadline)
        } else {
            await self.stopAccepting()
        }
        return await self.waitForClientsToDisconnect(until: deadline) { $0 == 0 }
    }

    /// Keeps serving, during shutdown, the connections on systemd's sockets that no other Apus process accepts.
    ///
    /// systemd starts the next process only after this one has exited, so new clients would otherwise wait for the
    /// whole drain. These connections get no keep-alive.
    private func serveSharedSocketsDuringShutdown(until end: ContinuousClock.Instant) async {
        let policy = self.sharedSocketPolicy
        policy.enter(.stopping)
        await self.closeListeners(keeping: .inheritedSockets)
        await self.waitForClientsToDisconnect(until: end) { _ in
            policy.isOtherInstanceAccepting || policy.openConnectionCounts.earlier == 0
        }
        // Close the UDP listeners only now: established clients share the socket with new ones, so closing it earlier
        // would have cut them off.
        await self.closeListeners(keeping: .inheritedStreamSockets)
        while .now < end, !Task.isCancelled {
            await self.waitForClientsToDisconnect(until: end) { clients in
                let shared = policy.openConnectionCounts
                return shared.earlier == 0 && clients <= shared.open
            }
            policy.enter(.paused)
            let left = await self.waitForClientsToDisconnect(until: min(end, .now + Self.maxAcceptPauseDuringShutdown))
            { $0 == 0 }
            guard left.clients > 0, .now < end else { return }
            // An open connection still keeps the node from exiting, so resume accepting rather than leave new clients
            // in the backlog.
            policy.enter(.stopping)
            await self.waitForClientsToDisconnect(until: min(end, .now + Self.maxAcceptPauseDuringShutdown)) { $0 == 0 }
        }
    }

    /// Extends the drain past its deadline for requests that started shortly before the node stopped accepting.
    private func waitForRequestsBegunDuringDrain(drainStart: NIODeadline, deadline: ContinuousClock.Instant) async {
        let end = ContinuousClock.now + Self.gracePeriodForRequestsDuringDrain
        let cutoff = max(drainStart, .now() - TimeAmount(Self.gracePeriodForRequestsDuringDrain)).uptimeNanoseconds
        await self.waitForClientsToDisconnect(until: deadline) { $0 == 0 }
        for worker in self.workers {
            while .now < end, !Task.isCancelled,
                (try? await worker.eventLoop.submit({ worker.hasRequest(startedAfter: cutoff) }).get()) == true
            {
                await self.waitForClientsToDisconnect(until: min(end, .now + .milliseconds(100))) { $0 == 0 }
            }
        }
    }

    /// Closes idle connections until `isDone` is true for the remaining client count, or the deadline passes.
    @discardableResult
    private func waitForClientsToDisconnect(until deadline: ContinuousClock.Instant, isDone: (Int) -> Bool) async -> (
        clients: Int, exchanges: Int
    ) {
        while true {
            var (clients, exchanges) = (0, 0)
            for worker in self.workers {
                let counts = try? await worker.eventLoop.submit {
                    worker.clients.closeIdleClients(
                        idleFor: Self.drainIdleTimeout,
                        now: NIODeadline.now().uptimeNanoseconds
                    )
                    return (worker.clientCount, worker.inFlightCount)
                }.get()
                clients += counts?.0 ?? 0
                exchanges += counts?.1 ?? 0
            }
            // Include just-accepted connections, which the workers have not counted yet.
            clients = max(clients, self.sharedSocketPolicy.openConnectionCounts.open)
            guard !isDone(clients), .now < deadline, (try? await Task.sleep(for: .milliseconds(10))) != nil else {
                return (clients, exchanges)
            }
        }
    }

    private enum SocketsToKeepOpen {
        case inheritedSockets, inheritedStreamSockets, nothing
    }

    private func closeListeners(keeping kept: SocketsToKeepOpen) async {
        let (open, bound) = self.state.withLockedValue { state in
            state.isClosing = true
            var closing: [OpenListener] = []
            for (index, var listener) in state.listeners.enumerated()
            where kept != .inheritedSockets || !listener.isSocketInherited {
                let keepsAcceptor = kept != .nothing && listener.acceptor is InheritedSocketAcceptor
                state.listeners[index].acceptor = keepsAcceptor ? listener.acceptor.take() : nil
                state.listeners[index].quicAcceptors = []
                closing.append(listener)
            }
            defer { state.boundListeners = [] }
            return (closing, state.boundListeners)
        }
        for listener in bound { listener.socket.close() }
        // Start draining before the sockets close, so that responses sent meanwhile have `Connection: close`.
        for worker in self.workers {
            try? await worker.eventLoop.submit { worker.beginDraining() }.get()
        }
        for listener in open { await listener.close { _ = await self.pingWorkers() } }
    }
}

extension Worker {
    /// Whether a request or TCP stream that started after `time` is still active.
    ///
    /// Tunnels are ignored as long-lived.
    fileprivate func hasRequest(startedAfter time: UInt64) -> Bool {
        if self.tcpStreams.hasStream(startedAfter: time) { return true }
        guard let first = self.clients.firstConnection else { return false }
        return sequence(first: first, next: \.nextConnection).contains { connection in
            guard let exchange = connection.exchange else { return connection.closeState == .writing }
            return exchange.stats.startedAt > time && !exchange.stateMachine.isTunnel
        }
    }
}

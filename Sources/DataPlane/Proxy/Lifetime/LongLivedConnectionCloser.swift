import Backends
import Balancing
import Base
import EventLoops
import NIOCore
import Routing

/// Closes the WebSockets or idle TCP streams of a stopping node or a drained backend gradually.
struct LongLivedConnectionCloser: Sendable {
    /// The bounds on the time between passes, which visit all connections.
    private static let stepIntervals: (min: Duration, max: Duration) = (.milliseconds(50), .seconds(1))
    private static let stepsPerPeriod: Int = 400
    /// The number of new clients that may always be connected without pausing the closes.
    private static let toleratedNewClients: Int = 2

    let workers: [Worker]
    let kind: LongLivedKind
    /// The backend whose connections are closed, or nil for all.
    var backend: SharedBackendState?

    /// Spreads the closes over what remains of a period that is relative to the present.
    func close(over period: GradualClose) async {
        let origin: ContinuousClock.Instant = .now
        // A backend's new clients have sticky sessions that end before the period, so they do not come back.
        let cutoff: UInt64 = self.backend == nil ? NIODeadline.now().uptimeNanoseconds : .max
        let start: ContinuousClock.Instant = origin + max(period.start, .zero)
        // The margin lets the last WebSockets finish their closing handshakes.
        let end: ContinuousClock.Instant = origin + period.deadline - period.length / 20
        guard period.length > .zero else { return }

        await self.watchTraffic()
        guard (try? await Task.sleep(until: start)) != nil else { return }

        let interval: Duration = min(
            max(period.length / Self.stepsPerPeriod, Self.stepIntervals.min),
            Self.stepIntervals.max
        )
        var pacer: ClosePacer = ClosePacer()
        var (quota, closed, lastStep): (Int, Int, ContinuousClock.Instant) = (0, 0, start)
        while true {
            let step: LongLivedCloseStep = await self.close(quota, openedBefore: cutoff)
            closed += quota - step.quota
            guard lastStep < end, (try? await Task.sleep(for: interval)) != nil else { return }
            let now: ContinuousClock.Instant = .now
            // If no other process accepts on systemd's sockets, clients may come back, only to be closed a second time.
            let areReturning: Bool = step.newClients > max(Self.toleratedNewClients, closed / 2)
            let share: Double = min(1, (now - lastStep) / (end - lastStep))
            quota = areReturning ? 0 : pacer.quota(of: step.closable, share: share)
            lastStep = now
        }
    }

    /// Makes the backend's TCP streams record their traffic, as all streams of a stopping node do.
    private func watchTraffic() async {
        guard self.kind == .tcpStream, let backend = self.backend, backend.load.inFlight > 0 else { return }
        for worker in self.workers {
            try? await worker.eventLoop.submit {
                for stream in worker.tcpStreams.streams(where: { $0.backend?.shared === backend }) {
                    stream.isBackendDraining = true
                }
            }.get()
        }
    }

    private func close(_ quota: Int, openedBefore cutoff: UInt64) async -> LongLivedCloseStep {
        var step: LongLivedCloseStep = LongLivedCloseStep(cutoff: cutoff, quota: quota)
        guard self.backend?.load.inFlight != 0 else { return step }
        for worker in self.workers {
            step = (try? await worker.eventLoop.submit { [step] in worker.close(for: self, in: step) }.get()) ?? step
        }
        return step
    }
}

extension ProxyServer {
    /// Closes the node's WebSockets and idle TCP streams gradually at shutdown.
    func closeLongLivedConnections(before deadline: ContinuousClock.Instant) async {
        let remaining: Duration = deadline - .now
        await withDiscardingTaskGroup { group in
            for kind in LongLivedKind.allCases {
                let closer: LongLivedConnectionCloser = LongLivedConnectionCloser(workers: self.workers, kind: kind)
                group.addTask { await closer.close(over: GradualClose(deadline: remaining, drainTime: remaining)) }
            }
        }
    }
}

/// One pass over the connections of all event loops.
private struct LongLivedCloseStep {
    /// The start of the drain, in monotonic nanoseconds.
    let cutoff: UInt64
    /// The number of connections that are still to be closed in this pass.
    var quota: Int
    /// The number of connections that a later pass may close.
    var closable: Int = 0
    /// The number of connections that were opened during the drain, and so stay until its deadline.
    var newClients: Int = 0

    /// Counts a connection, and returns whether to close it now.
    mutating func select(openedAt: UInt64, isClosable: Bool) -> Bool {
        if openedAt > self.cutoff {
            self.newClients += 1
        } else if isClosable, self.quota == 0 {
            self.closable += 1
        } else if isClosable {
            self.quota -= 1
            return true
        }
        return false
    }
}

extension Worker {
    fileprivate func close(for closer: LongLivedConnectionCloser, in step: LongLivedCloseStep) -> LongLivedCloseStep {
        var step: LongLivedCloseStep = step
        let now: UInt64 = self.now
        let reason: LocalResponseReason = closer.backend == nil ? .shutdown : .backendWithdrawn
        switch closer.kind {
        case .webSocket:
            for connection in self.clients.connections(where: { $0.exchange?.stateMachine.isTunnel == true }) {
                guard let exchange = connection.exchange,
                    closer.backend.map({ Tunnel.isOpen(exchange, to: $0) }) ?? true,
                    step.select(openedAt: exchange.stats.startedAt, isClosable: Tunnel.isBetweenFrames(exchange))
                else { continue }
                Tunnel.close(on: connection, reason: reason)
            }
        case .tcpStream:
            for stream in self.tcpStreams.streams() where closer.backend.map(stream.isServed(by:)) ?? true {
                // A sticky client may have connected since the drain began.
                if closer.backend != nil { stream.isBackendDraining = true }
                if step.quota > 0, stream.isIdle(now: now) { stream.noteUndeliveredBytes(now: now) }
                if step.select(openedAt: stream.stats.startedAt, isClosable: stream.isIdle(now: now)) {
                    stream.end(reason)
                }
            }
        }
        return step
    }
}

extension TCPProxyStream {
    /// The nanoseconds without traffic after which a stream no longer counts as transferring.
    private static let quietPeriod: UInt64 = 5_000_000_000

    /// Whether the stream is neither transferring nor awaiting a reply.
    fileprivate func isIdle(now: UInt64) -> Bool {
        self.stateMachine.isOpenBothWays && !self.awaitsReply
            && (self.lastTrafficInDrain == 0 || now >= self.lastTrafficInDrain + Self.quietPeriod)
    }

    /// Counts bytes that a slow receiver has yet to take as traffic, which costs two system calls.
    fileprivate func noteUndeliveredBytes(now: UInt64) {
        if self.undeliveredBytes > 0 { self.lastTrafficInDrain = now }
    }
}

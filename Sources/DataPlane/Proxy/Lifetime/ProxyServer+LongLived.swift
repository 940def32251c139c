import Base
import EventLoops
import NIOCore
import Routing

/// Closes WebSockets and idle TCP streams gradually at shutdown, so that their clients do not all reconnect at once.
extension ProxyServer {
    private static let closeStepInterval: Duration = .milliseconds(50)
    /// The number of new clients that may always be connected without pausing the closes.
    private static let toleratedNewClients: Int = 2

    /// Spreads the closes over the last third of the time until `deadline`.
    func closeLongLivedConnections(before deadline: ContinuousClock.Instant) async {
        let drainStart: UInt64 = NIODeadline.now().uptimeNanoseconds
        let window: Duration = (deadline - .now) / 3
        // The margin lets the last WebSockets finish their closing handshakes.
        let end: ContinuousClock.Instant = deadline - window / 20
        let start: ContinuousClock.Instant = deadline - window
        guard window > .zero, (try? await Task.sleep(until: start)) != nil else { return }
        await withDiscardingTaskGroup { group in
            for kind in LongLivedKind.allCases {
                group.addTask { await self.closeGradually(kind, openedBefore: drainStart, from: start, until: end) }
            }
        }
    }

    private func closeGradually(
        _ kind: LongLivedKind,
        openedBefore cutoff: UInt64,
        from start: ContinuousClock.Instant,
        until end: ContinuousClock.Instant
    ) async {
        var pacer: ClosePacer = ClosePacer()
        var (quota, closed, lastStep): (Int, Int, ContinuousClock.Instant) = (0, 0, start)
        while true {
            let step: LongLivedCloseStep = await self.close(quota, of: kind, openedBefore: cutoff)
            closed += quota - step.quota
            guard lastStep < end, (try? await Task.sleep(for: Self.closeStepInterval)) != nil else { return }
            let now: ContinuousClock.Instant = .now
            // If no other process accepts on systemd's sockets, clients may come back, only to be closed a second time.
            let areReturning: Bool = step.newClients > max(Self.toleratedNewClients, closed / 2)
            let share: Double = min(1, (now - lastStep) / (end - lastStep))
            quota = areReturning ? 0 : pacer.quota(of: step.closable, share: share)
            lastStep = now
        }
    }

    private func close(_ quota: Int, of kind: LongLivedKind, openedBefore cutoff: UInt64) async -> LongLivedCloseStep {
        var step: LongLivedCloseStep = LongLivedCloseStep(cutoff: cutoff, quota: quota)
        for worker in self.workers {
            step = (try? await worker.eventLoop.submit { [step] in worker.close(kind, in: step) }.get()) ?? step
        }
        return step
    }
}

/// Each kind is paced separately, since its clients reconnect to different backends.
private enum LongLivedKind: CaseIterable {
    case webSocket, tcpStream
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
    fileprivate func close(_ kind: LongLivedKind, in step: LongLivedCloseStep) -> LongLivedCloseStep {
        var step: LongLivedCloseStep = step
        let now: UInt64 = self.now
        switch kind {
        case .webSocket:
            for connection in self.clients.connections(where: { $0.exchange?.stateMachine.isTunnel == true }) {
                guard let exchange = connection.exchange,
                    step.select(openedAt: exchange.stats.startedAt, isClosable: Tunnel.isBetweenFrames(exchange))
                else { continue }
                Tunnel.close(on: connection, reason: .shutdown)
            }
        case .tcpStream:
            for stream in self.tcpStreams.streams() {
                if step.quota > 0, stream.isIdle(now: now) { stream.noteUndeliveredBytes(now: now) }
                if step.select(openedAt: stream.stats.startedAt, isClosable: stream.isIdle(now: now)) {
                    stream.end(.shutdown)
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

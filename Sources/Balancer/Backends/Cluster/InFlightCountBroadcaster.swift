import ApusConfiguration
import Balancing
import ClusterLimits
import Gossip
import NIOCore

/// Notifies all members immediately when a request starts or ends, in pools with few, slow requests.
///
/// With many requests in flight, periodic load reports balance equally well. Confined to the control event loop.
final class InFlightCountBroadcaster: @unchecked Sendable {
    private struct SentCounts {
        let backendList: PoolBackendList
        var counts: [Int]
        /// The indices of the backends whose in-flight count changed in this gossip interval, repeated in each update
        /// in case of packet loss.
        var changedBackendIndices: [Int] = []
    }

    /// The maximum numbers of peers and backends for which in-flight changes are sent immediately, since the cost of
    /// each update grows with both.
    private static let maxPeersForBroadcast: Int = 63
    private static let maxBackendsForBroadcast: Int = 256
    private static let maxMeanInFlightForBroadcast: Int = 8
    private static let minRequestDurationForBroadcast: Microseconds = 2_000

    private let transport: DataPlanePeerMessageSender
    private var sentCountsByPoolName: [String: SentCounts] = [:]
    private var packetBudget = SendBudget(interval: 0, burst: 64)
    private var sequence: UInt64 = 0

    init(transport: DataPlanePeerMessageSender) { self.transport = transport }

    func removePool(_ supervisor: PoolSupervisor) {
        self.sentCountsByPoolName[supervisor.sharedPool.settings.name] = nil
    }

    /// Decides whether a pool sends immediate in-flight updates, and resends its recent ones; called every gossip
    /// interval.
    func enableOrDisableUpdates(for supervisor: PoolSupervisor, roundTripTime roundTrip: Microseconds) {
        // Limit this node to 250 in-flight count updates and 1,000 packets a second across all pools; each update takes
        // one packet per peer. The interval is in microseconds.
        self.packetBudget.tokenRefillInterval = max(4_000, self.transport.peers.count * 1_000)
        let isSending: Bool = self.shouldBroadcastCounts(for: supervisor, roundTripTime: roundTrip)
        supervisor.loadCoordinator?.setSendsInFlightUpdates(isSending)
        guard isSending else { return self.removePool(supervisor) }
        let name: String = supervisor.sharedPool.settings.name
        if self.sentCountsByPoolName[name]?.backendList !== supervisor.backendList {
            self.sentCountsByPoolName[name] = SentCounts(
                backendList: supervisor.backendList,
                counts: supervisor.backends.indices.map(supervisor.selectionTable.inFlightCount)
            )
        }
        self.sendInFlightChanges(of: supervisor, isResend: true)
        self.sentCountsByPoolName[name]?.changedBackendIndices = []
    }

    private func shouldBroadcastCounts(for supervisor: PoolSupervisor, roundTripTime roundTrip: Microseconds) -> Bool {
        let backends: Range<Int> = supervisor.backends.indices
        guard supervisor.policy.usesPeerCounts, 2...Self.maxBackendsForBroadcast ~= backends.count,
            1...Self.maxPeersForBroadcast ~= self.transport.peers.count,
            let estimator = supervisor.loadCoordinator?.loadEstimator
        else { return false }
        let duration = Microseconds(estimator.meanRequestSeconds * 1e6)
        let inFlight: Int = backends.reduce(0) {
            $0 + supervisor.selectionTable.inFlightCount(ofBackend: $1)
                + estimator.reportedPeerInFlightCount(ofBackend: $1)
        }
        return (duration == 0 || duration >= max(Self.minRequestDurationForBroadcast, 2 * roundTrip))
            && 2 * estimator.smoothedArrivalRate * Double(self.packetBudget.tokenRefillInterval) <= 1e6
            && inFlight <= Self.maxMeanInFlightForBroadcast * backends.count
    }

    private func sendInFlightChanges(of supervisor: PoolSupervisor, isResend: Bool = false) {
        let (name, now) = (supervisor.sharedPool.settings.name, self.transport.now)
        guard var sent = self.sentCountsByPoolName[name], sent.backendList === supervisor.backendList,
            now >= self.packetBudget.nextTokenAt,
            let eventLoop = self.transport.eventLoop
        else { return }
        supervisor.sharedPool.inFlightChangeSignal.arm { [weak self, weak supervisor] in
            guard let self, let supervisor else { return }
            eventLoop.execute { self.sendInFlightChanges(of: supervisor) }
        }
        let counts: [Int] = sent.backendList.backends.map(\.load.connectionQuota.inUse)
        let changed: [Int] = counts.indices.filter { counts[$0] != sent.counts[$0] }
        let indices = Array(
            (changed + sent.changedBackendIndices.filter { !changed.contains($0) }).prefix(
                DataPlanePeerMessage.maxBackendsPerPacket
            )
        )
        // Spend a token from the packet budget even if no in-flight count changed, so that the budget also limits how
        // often the control loop is woken.
        guard !isResend || !indices.isEmpty, self.packetBudget.tryTakeToken(now: now), isResend || !changed.isEmpty
        else {
            return
        }
        (sent.counts, sent.changedBackendIndices) = (counts, indices)
        self.sentCountsByPoolName[name] = sent
        self.sequence += 1
        self.transport.broadcast(
            .countUpdate(
                sequence: self.sequence,
                indices.map { .init(key: sent.backendList.gossipIDs[$0], inFlight: UInt32(clamping: counts[$0])) }
            )
        )
    }
}

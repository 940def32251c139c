import Balancing
import Base
import Gossip
import NIOCore

/// Passes the outcomes of requests from the event loops and other members to the pools, and shares this node's.
///
/// Its timer runs only while some pool has traffic or reduced weights. Confined to the control event loop.
final class OutcomeCollector: @unchecked Sendable {
    /// The time between messages for each peer, which limits a node to 250 packets a second.
    private static let sendIntervalPerPeer: Duration = .milliseconds(4)

    private let transport: DataPlanePeerMessageSender
    private var activePools: [ObjectIdentifier: PoolSupervisor] = [:]
    private var unsent: [BackendKey: (outcomes: BackendOutcomes, isSuspect: Bool)] = [:]
    private var nextSendAt: Duration = .zero
    private var isTimerSet: Bool = false

    init(transport: DataPlanePeerMessageSender) {
        self.transport = transport
    }

    func record(_ observation: BackendObservation, ofBackend index: Int, in pool: PoolSupervisor) {
        pool.record(observation, ofBackend: index)
        self.watch(pool)
        guard !self.transport.peers.isEmpty, pool.weigher?.isComparing == true,
            observation.outcomes.successes + observation.outcomes.errors > 0
        else {
            return
        }
        let isSuspect: Bool = pool.backends[index].rating != BackendRating()
        self.unsent[pool.backendList.gossipIDs[index], default: (BackendOutcomes(), isSuspect)].outcomes.add(
            observation.outcomes
        )
    }

    func receive(_ counts: DataPlanePeerMessage.BackendOutcomeCounts, ofBackend index: Int, in pool: PoolSupervisor) {
        var outcomes: BackendOutcomes = BackendOutcomes(
            successes: Int(counts.successes),
            errors: Int(counts.failures)
        )
        outcomes.times = ResponseTimes(
            count: Double(counts.timeCount),
            mean: Double(counts.timeMean) / 1_000,
            variance: Double(counts.timeVariance) / 1_000
        )
        pool.record(outcomes, ofBackend: index, isLocal: false)
        self.watch(pool)
    }

    /// Updates a pool's weights until they have settled.
    func watch(_ pool: PoolSupervisor) {
        guard pool.weigher != nil else { return }
        self.activePools[ObjectIdentifier(pool)] = pool
        // The short delay lets the rest of a batch arrive.
        self.setTimer(on: pool.eventLoop, after: .milliseconds(1))
    }

    func remove(_ pool: PoolSupervisor) {
        self.activePools[ObjectIdentifier(pool)] = nil
    }

    private func setTimer(on eventLoop: any EventLoop, after delay: Duration) {
        guard !self.isTimerSet else { return }
        self.isTimerSet = true
        eventLoop.scheduleTask(in: TimeAmount(delay)) { [weak self] in
            guard let self else { return }
            self.isTimerSet = false
            guard let now = self.activePools.first?.value.now() else { return }
            self.activePools = self.activePools.filter { $0.value.updateWeights() }
            self.send(now: now)
            self.setTimer(on: eventLoop, after: PoolWeigher.updateInterval)
        }
    }

    private func send(now: Duration) {
        guard !self.unsent.isEmpty, now >= self.nextSendAt else { return }
        self.nextSendAt = now + Self.sendIntervalPerPeer * self.transport.peers.count
        // Selecting by failures would make errors that all backends share look like the fault of a few.
        let entries: [DataPlanePeerMessage.BackendOutcomeCounts] = self.unsent
            .sorted {
                $0.value.isSuspect == $1.value.isSuspect
                    ? $0.value.outcomes.count > $1.value.outcomes.count : $0.value.isSuspect
            }
            .prefix(DataPlanePeerMessage.maxOutcomesPerPacket).map { .init($0.key, $0.value.outcomes) }
        self.unsent = [:]
        self.transport.broadcast(.outcomes(entries))
    }
}

extension DataPlanePeerMessage.BackendOutcomeCounts {
    fileprivate init(_ key: BackendKey, _ outcomes: BackendOutcomes) {
        self.init(
            key: key,
            successes: UInt32(clamping: outcomes.successes),
            failures: UInt32(clamping: outcomes.errors)
        )
        self.timeCount = UInt32(clamping: Int(outcomes.times.count))
        self.timeMean = UInt32(outcomes.times.mean * 1_000)
        self.timeVariance = UInt32(outcomes.times.variance * 1_000)
    }
}

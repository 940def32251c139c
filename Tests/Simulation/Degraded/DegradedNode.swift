import Balancing
import Base
import Gossip
import Logging
import NIOCore
import NIOEmbedded

@testable import ApusConfiguration
@testable import Backends

/// The production supervisor and outcome collector of one node, on a virtual clock.
final class DegradedNode {
    let member: ClusterView.Member
    let supervisor: PoolSupervisor
    let transport = DataPlanePeerMessageSender()
    private var observations: [Int: BackendObservation] = [:]
    var queue: [DegradedSimulation.Attempt] = []
    /// The attempts that may still be at a backend, in pools with health checks.
    var forwarded: [DegradedSimulation.Attempt] = []
    private let weighsFailures: Bool
    private let collector: OutcomeCollector
    private let loop = EmbeddedEventLoop()

    init(_ number: Int, pool: Pool, isClustered: Bool, weighsFailures: Bool) {
        self.weighsFailures = weighsFailures
        guard let address = PeerAddress(bytes: [127, 0, 0, 1], port: UInt16(number + 1)) else { preconditionFailure() }
        member = .init(
            identity: MemberIdentity(name: "node-\(number)", epoch: 1),
            state: .alive,
            address: address,
            metadata: MemberMetadata(host: "\(number)", isReady: true)
        )
        let loop: any EventLoop = loop
        supervisor = PoolSupervisor(
            sharedPool: SharedPoolState(configuration: pool, loops: 1, isClustered: isClustered),
            dependencies: .init(
                nodeName: member.identity.name,
                zone: "z0",
                isClustered: isClustered,
                now: { .nanoseconds(loop.now.uptimeNanoseconds) }
            ),
            eventLoop: loop,
            logger: Logger(label: "simulation") { _ in SwiftLogNoOpLogHandler() },
            seed: 1,
            previous: nil,
            loopCallbacks: .init(publishSnapshot: { _ in }, wakeQueuedRequests: {})
        )
        collector = OutcomeCollector(transport: transport)
        supervisor.start()
    }

    func join(_ members: [ClusterView.Member]) {
        transport.apply(ClusterView(localIdentity: member.identity, members: members, overrides: []))
        supervisor.apply(members)
    }

    /// Delivers the observations as an event loop does, and runs the timers that are due.
    func tick(at seconds: Double) {
        for (index, observation) in observations.sorted(by: { $0.key < $1.key }) {
            collector.record(observation, ofBackend: index, in: supervisor)
        }
        observations = [:]
        loop.advanceTime(to: .uptimeNanoseconds(UInt64(seconds * 1e9)))
        supervisor.loadCoordinator?.reshuffleTieBreakRanks(wallClockMilliseconds: UInt64(seconds * 1_000))
        supervisor.loadCoordinator?.refreshTargetShares(now: .seconds(seconds))
    }

    func receive(_ message: DataPlanePeerMessage) {
        guard case .outcomes(let backends) = message else { return }
        for counts in backends {
            guard let index = supervisor.backendList.index(of: counts.key) else { continue }
            collector.receive(counts, ofBackend: index, in: supervisor)
        }
    }

    func observe(_ index: Int, isSuccess: Bool = false, _ change: (inout BackendObservation) -> Void) {
        if isSuccess || weighsFailures { change(&observations[index, default: .init()]) }
    }

    func record(_ failure: BackendFailure, at index: Int, fingerprint: UInt64, isAimed: Bool) {
        observe(index) { $0.record(failure, waited: nil, isAimed: isAimed) }
        let (backend, rules) = (supervisor.backendList.backends[index], supervisor.backendList.passiveHealthRules)
        guard rules?.count(failure, in: backend.failureStreak, fingerprint: fingerprint, now: supervisor.now()) == true
        else { return }
        supervisor.failureThresholdReached(backend: backend, lastFailure: failure)
        loop.run()
    }

    func stop() {
        supervisor.stop()
        collector.remove(supervisor)
        loop.advanceTime(by: .seconds(1))
        (transport.sendPacket, queue, forwarded) = ({ _, _ in }, [], [])
    }
}

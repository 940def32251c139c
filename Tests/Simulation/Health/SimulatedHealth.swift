import Base
import Health

@testable import Gossip

/// One node's backend health, using the real health logic as the data plane does.
final class SimulatedHealth {
    let host: Int
    /// When the node started or last resumed from a pause.
    private(set) var awakeSince: Duration
    private let settings: HealthSettings
    private let pools: [[CheckedBackend]]
    /// All backends, in the order of ``BackendGroundTruth/places``.
    private let backends: [CheckedBackend]
    private let own: String
    private var members: [String]
    private var faulty: Set<String> = []
    private var turns: [Int]
    private var reviewAt = Duration.zero
    private var passedAt: Duration
    /// The last traced outcome of each backend.
    var traced: [HealthOutcome] = []

    init(_ settings: HealthSettings, own: String, host: Int, now: Duration, using random: inout SeededRandomGenerator) {
        self.settings = settings
        self.own = own
        self.host = host
        members = [own]
        awakeSince = now
        passedAt = now
        turns = settings.pools.map { _ in 0 }
        let timing = settings.timing
        backends = BackendGroundTruth(pools: settings.pools).backendIDs.map { backendID in
            CheckedBackend(
                backendID,
                verdict: BackendHealthConsensus(nodeName: own, timing: timing, now: now),
                alone: SimulatedChecks(settings, state: .unchecked, now: now, using: &random)
            )
        }
        pools = settings.pools.indices.map { [backends] pool in backends.filter { $0.backendID.pool == pool } }
        assign(now: now, using: &random)
    }

    /// The current outcome of each backend, in the order of ``BackendGroundTruth/places``.
    var outcomes: [HealthOutcome] {
        var outcomes: [HealthOutcome] = []
        outcomes.reserveCapacity(backends.count)
        for pool in pools {
            let isPoolDown = isPoolDown(pool)
            for backend in pool {
                let verdict = backend.verdict
                outcomes.append(
                    HealthOutcome(
                        state: verdict.state,
                        since: backend.changedAt,
                        isChecking: verdict.isCheckingLocally,
                        isUsed: isPoolDown ? verdict.isDownOnlyByPeerReports : verdict.state == .up,
                        isOwnDown: (backend.checks?.history.state ?? backend.lastFound) == .down,
                        alone: backend.alone.history.state,
                        aloneSince: backend.alone.changedAt
                    )
                )
            }
        }
        return outcomes
    }

    // MARK: Gossip

    /// Reassigns checkers among the live, non-draining members.
    func apply(_ view: ClusterView, now: Duration, using random: inout SeededRandomGenerator) {
        let able = view.liveMembers.filter { !$0.metadata.isDraining }.map(\.identity.name)
        guard able != members else { return }
        members = able.isEmpty ? [own] : able
        assign(now: now, using: &random)
    }

    private func assign(now: Duration, using random: inout SeededRandomGenerator) {
        let assignment = HealthCheckerAssignment(members: members)
        for backend in backends {
            let count = HealthCheckerAssignment.candidatesPerBackend
            let candidates = assignment.checkerNames(forBackend: backend.key.rawValue, count: count)
            backend.noteServed(now)
            handle(
                backend.verdict.setCheckerCandidates(to: candidates, excludingFaulty: faulty, now: now),
                backend,
                now,
                &random
            )
        }
    }

    func hear(
        _ healthReports: [HealthReport],
        from member: String,
        now: Duration,
        using random: inout SeededRandomGenerator
    ) {
        for healthReport in healthReports {
            guard let backend = backends.first(where: { $0.key == healthReport.key }) else { continue }
            let observation = BackendHealthConsensus.Observation(
                isUp: healthReport.isUp,
                consecutiveResults: Int(healthReport.consecutiveResults),
                age: .milliseconds(Int64(healthReport.ageMilliseconds)),
                upFor: healthReport.upForMilliseconds.map { .milliseconds(Int64($0)) }
            )
            backend.noteServed(now)
            handle(backend.verdict.receiveReport(from: member, observation, now: now), backend, now, &random)
        }
    }

    func forget(_ member: String, now: Duration, using random: inout SeededRandomGenerator) {
        for backend in backends {
            backend.noteServed(now)
            handle(backend.verdict.removeMember(member, now: now), backend, now, &random)
        }
    }

    /// This node's health reports.
    func healthReports(now: Duration) -> [HealthReport] {
        backends.compactMap { backend in
            backend.verdict.localObservation(now: now).map {
                HealthReport(
                    key: backend.key,
                    isUp: $0.isUp,
                    consecutiveResults: UInt16(clamping: $0.consecutiveResults),
                    ageMilliseconds: UInt32(clamping: $0.age.wholeMilliseconds),
                    upForMilliseconds: $0.upFor.map { UInt32(clamping: $0.wholeMilliseconds) }
                )
            }
        }
    }

    // MARK: Time

    /// Runs the checks, requests and timers that are due.
    func pass(_ now: Duration, _ world: BackendGroundTruth, using random: inout SeededRandomGenerator) {
        if now - passedAt > .milliseconds(500) { awakeSince = now }
        passedAt = now
        for backend in backends {
            let probe = { [host] (random: inout SeededRandomGenerator) in
                world.response(backend.backendID, to: host, isCheck: true, using: &random)
            }
            _ = backend.alone.pass(now, using: &random, probe: probe)
            if backend.checks?.pass(now, using: &random, probe: probe) == true { checked(backend, now, &random) }
            if let event = backend.nextEvent, event <= now {
                backend.noteServed(now)
                handle(backend.verdict.expireReportsAndReevaluate(now: now), backend, now, &random)
            }
        }
        for pool in pools.indices { request(pool, now, world, &random) }
        if now >= reviewAt { review(now, &random) }
    }

    private func checked(_ backend: CheckedBackend, _ now: Duration, _ random: inout SeededRandomGenerator) {
        guard let history = backend.checks?.history else { return }
        backend.noteServed(now)
        handle(backend.verdict.recordCheck(history, now: now), backend, now, &random)
    }

    private func review(_ now: Duration, _ random: inout SeededRandomGenerator) {
        reviewAt = now + .milliseconds(250)
        var members = FaultyMemberDetector()
        for backend in backends { members.countReports(backend.verdict) }
        guard members.faultyMembers != faulty else { return }
        faulty = members.faultyMembers
        assign(now: now, using: &random)
    }

    /// Sends a request to the pool's next up backend or, if there is none, to one that only peers marked down.
    private func request(
        _ pool: Int,
        _ now: Duration,
        _ world: BackendGroundTruth,
        _ random: inout SeededRandomGenerator
    ) {
        let backends = pools[pool]
        let isPoolDown = isPoolDown(backends)
        for _ in backends {
            turns[pool] = (turns[pool] + 1) % backends.count
            let backend = backends[turns[pool]]
            guard isPoolDown ? backend.verdict.isDownOnlyByPeerReports : backend.verdict.state == .up else { continue }
            if world.response(backend.backendID, to: host, isCheck: false, using: &random) == .good {
                backend.streak.recordSuccess()
            } else if backend.streak.recordFailureAndCheckThreshold(settings.maxFailures) {
                handle(backend.verdict.recordFailureThresholdReached(now: now), backend, now, &random)
            }
            return
        }
    }

    private func isPoolDown(_ pool: [CheckedBackend]) -> Bool { !pool.contains { $0.verdict.state == .up } }

    private func handle(
        _ change: BackendHealthConsensus.Change,
        _ backend: CheckedBackend,
        _ now: Duration,
        _ random: inout SeededRandomGenerator
    ) {
        backend.nextEvent = backend.verdict.nextEvaluationAt
        switch change.checkAction {
        case .unchanged: break
        case .startChecking, .checkNow:
            if backend.checks == nil {
                backend.checks = SimulatedChecks(settings, state: backend.verdict.state, now: now, using: &random)
            }
            if change.checkAction == .checkNow { backend.checks?.checkNow(now) }
        case .checkSoon: backend.checks?.checkSoon(now, using: &random)
        case .stopChecking:
            backend.lastFound = backend.checks?.history.state
            backend.checks = nil
        }
        guard change.transition != .unchanged else { return }
        backend.changedAt = now
        let pool = pools[backend.backendID.pool]
        let isPoolDown = isPoolDown(pool)
        for other in pool { handle(other.verdict.setPoolDown(isPoolDown, now: now), other, now, &random) }
    }
}

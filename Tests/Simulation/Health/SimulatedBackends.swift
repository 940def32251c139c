import Health

@testable import Gossip

/// The backends of a simulated cluster, and the invariants on how nodes treat them.
///
/// On each node:
///
/// - A pool that a standalone node could serve is served.
/// - A reachable backend is used within a bounded time.
/// - A dead backend is removed as fast as on a standalone node, and one that only this node cannot reach soon after.
final class SimulatedBackends {
    /// The reachability history from one host to one backend.
    private struct Route {
        /// Since when responses have been healthy apart from random loss, or nil.
        var goodSince: Duration? = .zero
        /// Since when all checks have succeeded, or nil.
        var steadySince: Duration? = .zero
        /// Since when all requests have succeeded, or nil.
        var openSince: Duration? = .zero
        /// Since when the backend has been completely unreachable, or nil.
        var cutSince: Duration?
    }

    /// The time in which others learn of a check, and in which a node notices that its requests fail.
    private static let propagationDelay = Duration.milliseconds(1_300)

    /// The time in which a node without a cluster finds out that a backend is dead.
    private let window: Duration
    /// The time in which a node without a cluster finds out that a backend is back.
    private let recovery: Duration
    /// The time in which a node checks a backend that all others have down.
    private let recheckWindow: Duration
    private(set) var world: BackendGroundTruth
    /// The reachability history, indexed by host and backend.
    private var routes: [[Route]]
    /// When each backend became unreachable from all hosts, or nil.
    private var deadSince: [Duration?]
    /// The hosts that have stopped using a dead backend, by backend.
    private var isOut: [Set<Int>]
    /// How long nodes took to remove dead backends, in microseconds.
    private(set) var deaths: [Int64] = []

    init(_ settings: HealthSettings, hostCount: Int) {
        window = settings.window
        recovery = settings.longestRound * Double(settings.healthyThreshold) + .milliseconds(300)
        recheckWindow =
            settings.timing.downRecheckInterval * (1 + HealthCheckSchedule.jitterFraction) + recovery
            + settings.longestRound
        world = BackendGroundTruth(pools: settings.pools)
        let count = world.backendIDs.count
        routes = Array(repeating: Array(repeating: Route(), count: count), count: hostCount)
        deadSince = Array(repeating: nil, count: count)
        isOut = Array(repeating: [], count: count)
    }

    func change(_ change: BackendChange, at now: Duration) {
        change.apply(&world)
        for (index, backendID) in world.backendIDs.enumerated() {
            for host in routes.indices {
                let before = routes[host][index]
                routes[host][index] = Route(
                    goodSince: world.isGood(host, backendID) ? before.goodSince ?? now : nil,
                    steadySince: world.isSteady(host, backendID) ? before.steadySince ?? now : nil,
                    openSince: world.reaches(host, backendID) ? before.openSince ?? now : nil,
                    cutSince: world.isCut(host, backendID) ? before.cutSince ?? now : nil
                )
            }
            deadSince[index] = world.isDead(backendID) ? deadSince[index] ?? now : nil
            if deadSince[index] == nil { isOut[index] = [] }
        }
    }

    /// Records the dead backends that a node has removed.
    private func measure(_ health: SimulatedHealth, _ outcomes: [HealthOutcome], now: Duration) {
        for (index, outcome) in outcomes.enumerated() where outcome.state == .down {
            guard let dead = deadSince[index], health.awakeSince < dead,
                isOut[index].insert(health.host).inserted
            else { continue }
            deaths.append((now - dead).wholeMicroseconds)
        }
    }

    // MARK: Invariants

    /// Returns the first invariant violation in a node's backend states, if any.
    func violation(of health: SimulatedHealth, now: Duration) -> String? {
        let outcomes = health.outcomes
        measure(health, outcomes, now: now)
        let routes = routes[health.host]
        for (index, backendID) in world.backendIDs.enumerated() {
            let outcome = outcomes[index]
            let violation =
                unusedViolation(outcome, routes[index], awakeSince: health.awakeSince, now: now) {
                    world.backendIDs.indices.contains {
                        world.backendIDs[$0].pool == backendID.pool && outcomes[$0].isUsed
                            && routes[$0].openSince != nil
                    }
                }
                ?? deadViolation(
                    outcome,
                    routes[index],
                    dead: deadSince[index],
                    awakeSince: health.awakeSince,
                    now: now
                )
            if let violation { return "\(backendID) \(violation) (\(outcome))" }
        }
        return nil
    }

    /// A backend that a standalone node would use must be used.
    private func unusedViolation(
        _ outcome: HealthOutcome,
        _ route: Route,
        awakeSince: Duration,
        now: Duration,
        isPoolServed: () -> Bool
    ) -> String? {
        guard outcome.state != .up, outcome.alone == .up, let open = route.openSince else { return nil }
        // While checks are flaky, this node may reach its threshold when the standalone baseline does not, since their
        // checks fail independently. That also holds after it delegates checking: peers check as often, and their first
        // success triggers a local check.
        let isSteady = route.steadySince.map { now - $0 > recovery } ?? false
        if !isSteady, outcome.isOwnDown { return nil }
        let since = now - max(open, outcome.aloneSince, awakeSince)
        if since > recovery, !isPoolServed() {
            return "is not used, nor any other of the pool, which a node alone would do for \(since)"
        }
        guard let good = route.goodSince else { return nil }
        let unused = min(since, now - max(good, outcome.since))
        return unused > recheckWindow ? "is not used, which a node alone would do for \(unused)" : nil
    }

    /// A backend that the node cannot reach must be removed.
    private func deadViolation(
        _ outcome: HealthOutcome,
        _ route: Route,
        dead: Duration?,
        awakeSince: Duration,
        now: Duration
    ) -> String? {
        guard outcome.state == .up else { return nil }
        if let dead, now - max(dead, awakeSince) > window + Self.propagationDelay {
            return "is up, and dead for \(now - dead)"
        }
        // A node alone may have had it down before, for another reason.
        guard outcome.alone == .down, let cut = route.cutSince else { return nil }
        let since = now - max(outcome.aloneSince, cut + Self.propagationDelay, awakeSince)
        return since > window ? "is up, which a node alone has down for \(since)" : nil
    }
}

/// Decides whether a node may forward for a pool without a `quorum`, from the hosts and servers that respond to it.
///
/// The node needs more than half of the hosts, or half of the hosts and half of the servers, or all servers.
struct WitnessRule: Sendable {
    /// How long before its hosts stop counting a node checks the servers again, so that it need not pause.
    private static let recheckLead: Duration = .seconds(1)
    /// How long members may take to meet again after a partition, while its servers already respond.
    private static let rejoinTime: Duration = .seconds(5)

    /// Until when more than half of the hosts count, which is in the past once they are lost.
    private var majorityUntil: Duration = .zero
    /// Until when at least half of the hosts count.
    private var halfUntil: Duration = .zero
    private var unmetSince: Duration?
    /// When each silent server first missed a check.
    private var silentSince: [String: Duration] = [:]
    /// The servers that have returned to a stopped node, and when they begin to count.
    private var returned: [String: Duration] = [:]
    private(set) var discovered: DiscoveredServers = DiscoveredServers()
    /// Until when the node may forward, or nil if the rule does not apply.
    private(set) var end: Duration?
    /// Whether a server is silent, so that losing the hosts may stop the node.
    var needsHosts: Bool { !silentSince.isEmpty || !discovered.removed.isEmpty }
    /// The backends whose latest responses are too old to count.
    private(set) var dueChecks: Set<String> = []
    /// Why the node must close its sessions, or nil unless the rule has failed for longer than one check explains.
    private(set) var failure: String?

    func isMet(now: Duration) -> Bool { end.map { now < $0 } ?? true }

    mutating func resumeAfterPause() { unmetSince = nil }

    /// Evaluates the rule; a node that `isServing` keeps its votes when hosts are added, until those can respond too.
    mutating func update(_ input: ActiveStateMachine.Input, roster: ActiveRoster, isServing: Bool, in view: ActiveView)
    {
        let hosts: [String] = roster.countedHosts(in: view)
        if !isServing { (majorityUntil, halfUntil) = (min(majorityUntil, view.now), min(halfUntil, view.now)) }
        let votes: [Duration] = view.voteExpiries(of: hosts)
        let majority: Duration = Self.expiry(of: hosts.count / 2 + 1, among: votes)
        majorityUntil = max(majorityUntil, majority)
        halfUntil = max(halfUntil, Self.expiry(of: (hosts.count + 1) / 2, among: votes))

        let applies: Bool = input.witnesses != nil && hosts.contains { $0 != view.host }
        let majorityAt: Duration = applies ? majority - view.voteLifetime : view.now
        // A server that is listed again returns like one that has been silent for long.
        for name in discovered.update(input, majorityAt: majorityAt, in: view) { silentSince[name] = .zero }
        (end, dueChecks, failure) = (nil, [], nil)
        guard let witnesses = input.witnesses, applies else {
            (unmetSince, silentSince) = (nil, [:])
            return
        }

        let count: Int = witnesses.checks.count + discovered.removed.count
        trackSilence(of: witnesses, now: view.now)
        let half: [Duration] = responseExpiries(witnesses, replacingVotesUntil: majorityUntil, now: view.now)
        let all: [Duration] = responseExpiries(witnesses, replacingVotesUntil: halfUntil, now: view.now)
        end = max(
            majorityUntil,
            min(halfUntil, count == 0 ? halfUntil : Self.expiry(of: (count + 1) / 2, among: half)),
            count == 0 ? view.now + witnesses.period : Self.expiry(of: count, among: all)
        )
        unmetSince = isMet(now: view.now) ? nil : unmetSince ?? view.now
        guard let unmetSince, view.now - unmetSince > witnesses.period + ActivePeer.timeout else { return }

        let remedy: String =
            discovered.removed.isEmpty
            ? "drain any server that is known to be dead"
            : "that includes \(discovered.removed.count) that discovery has removed; forget any member that is known to be dead"
        failure =
            "no quorum: only \(votes.count { $0 > view.now }) of \(hosts.count) hosts and "
            + "\(half.count { $0 > view.now }) of \(count) servers respond; \(remedy)"
    }

    /// Delays the servers that missed several checks, during which the other side of a partition may have switched.
    private mutating func trackSilence(of witnesses: ActiveStateMachine.Witnesses, now: Duration) {
        let earlier: [String: Duration] = exchange(&silentSince, with: [:])
        returned = returned.filter { $0.value > now }
        for (name, check) in witnesses.checks {
            guard let check else {
                silentSince[name] = earlier[name]
                continue
            }
            if !check.didRespond {
                silentSince[name] = earlier[name] ?? check.endedAt
            } else if unmetSince != nil, let since = earlier[name], check.endedAt - since > witnesses.period {
                returned[name] = now + Self.rejoinTime
            }
        }
    }

    /// Returns until when each server's response counts, and requests the checks that are missing.
    ///
    /// A response from before the loss of the hosts does not show on which side of a partition its server is.
    private mutating func responseExpiries(
        _ witnesses: ActiveStateMachine.Witnesses,
        replacingVotesUntil votesEnd: Duration,
        now: Duration
    ) -> [Duration] {
        let earliest: Duration = votesEnd - Self.recheckLead
        guard earliest <= now else { return [] }
        var expiries: [Duration] = []
        for (name, check) in witnesses.checks where check?.didRespond != false && returned[name] == nil {
            if let check, check.endedAt >= earliest, check.endedAt + witnesses.period > now {
                expiries.append(check.endedAt + witnesses.period)
            } else {
                dueChecks.insert(name)
            }
        }
        return expiries
    }

    /// Returns until when `count` of the expiries are in the future.
    private static func expiry(of count: Int, among expiries: [Duration]) -> Duration {
        expiries.sorted(by: >).dropFirst(max(0, count - 1)).first ?? .zero
    }
}

extension ActiveStateMachine {
    /// The result of a backend's latest local health check.
    package struct LatestCheck: Sendable {
        /// When the check ended, on the clock of the state machine.
        let endedAt: Duration
        /// Whether the server responded, even if it failed the check.
        let didRespond: Bool

        package init(endedAt: Duration, didRespond: Bool) { (self.endedAt, self.didRespond) = (endedAt, didRespond) }
    }

    /// The servers that can show that a node without most hosts is not behind a partition.
    package struct Witnesses: Sendable {
        /// The latest check of each backend that is not drained, or nil before its first one.
        let checks: [String: LatestCheck?]
        /// The longest time between the ends of two checks of a backend.
        let period: Duration

        package init(checks: [String: LatestCheck?], interval: Duration, timeout: Duration) {
            self.checks = checks
            period = interval * (1 + HealthCheckSchedule.jitterFraction) + timeout + .milliseconds(250)
        }
    }
}

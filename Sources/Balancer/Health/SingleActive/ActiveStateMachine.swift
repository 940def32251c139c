import Base

/// One node's part in choosing the backends of `single_active` pools.
///
/// It exchanges reports with the other members and steps each ``ActivePool``. Its clock must count the time for which
/// the host is suspended. See `docs/development/single-active.md`.
package struct ActiveStateMachine: Sendable {
    /// The numbers of a backend's local health checks.
    package typealias CheckCounts = (passes: UInt64, failures: UInt64)

    /// The local state of a pool.
    package struct Input: Sendable {
        package let pool: String
        let votes: [ActiveReport.Vote]
        let failsBack: Bool
        let drainTime: Duration
        package var quorum: Int?
        /// The input of ``WitnessRule``, or nil if the pool has a `quorum`, even `off`, or no TCP listener.
        package var witnesses: Witnesses?
        /// The names of the backends that come from service discovery.
        package var discovered: Set<String> = []
        /// A hash of the servers and the health check, which identifies a pool that was renamed during a restart.
        ///
        /// It is 0 if another local pool has the same.
        package var signature: UInt64 = 0
        /// The check counts by backend name.
        package var checks: [String: CheckCounts] = [:]
        /// The choice in the shared table.
        package var stored: ActiveChoice?
        /// The hosts in the shared table.
        package var storedHosts: ActiveHosts?
        package var storedWitnesses: SavedWitnesses = SavedWitnesses()
        /// Whether the node has saved that it left other hosts behind, and not yet that it has rejoined them.
        package var hasLeft: Bool = false
        /// The backend of the gate that all event loops follow, if they have no sessions on other backends.
        package var onlyBackend: ActiveTarget?

        /// Creates an input from the backends in order of preference, and the time that a planned switch gives sessions.
        package init(pool: String, votes: [ActiveReport.Vote], failsBack: Bool, drainTime: Duration) {
            (self.pool, self.votes, self.failsBack, self.drainTime) = (pool, votes, failsBack, drainTime)
        }
    }

    package struct Status: Equatable, Sendable {
        package internal(set) var choice: ActiveChoice?
        package internal(set) var gate: ActiveGate = ActiveGate()
        /// Whether the choice was made without this node, as in a partition.
        package internal(set) var isConflict: Bool = false
        /// Why members may not be using the chosen backend, by member name.
        package var disagreements: [String: String] = [:]
        /// Why the gate is fenced, or nil if it is not.
        package internal(set) var missingQuorum: String?
        /// How many voting hosts exceed the quorum, or nil if the pool has none.
        package internal(set) var spareHosts: Int?
        package internal(set) var hosts: ActiveHosts = ActiveHosts()
        package internal(set) var witnesses: SavedWitnesses = SavedWitnesses()
        /// See ``ActiveRoster/isReturning``.
        package internal(set) var isReturning: Bool = false
        /// The members that report no such `single_active` pool.
        package internal(set) var nonparticipants: [String] = []
        /// The settings that may allow two writers.
        package internal(set) var warnings: [String] = []
        package internal(set) var risks: [ActiveRisk] = []
        /// The pool's earlier names, under which sessions may still be open.
        package internal(set) var formerNames: [String] = []
        /// The backends whose health must be checked at once.
        package internal(set) var dueChecks: Set<String> = []
    }

    /// A report to send to a member.
    package struct Request: Sendable {
        package let member: ActiveReport.Member
        package let report: ActiveReport
        let startedAt: Duration
    }

    private static let maxFormerNames: Int = 16
    private static let minInterval: Duration = .seconds(1)
    /// The time between requests while a switch waits for confirmations or relayed reports.
    private static let switchingInterval: Duration = .milliseconds(200)

    package private(set) var report: ActiveReport = ActiveReport()
    /// When this node became the only instance that votes for its host, or nil if it is not.
    package var votingSince: Duration?
    private var states: [String: ActivePool] = [:]
    private var peers: [ActiveReport.Member: ActivePeer] = [:]
    private var hosts: [String: String] = [:]
    private var deadMemberVotesUntil: Duration = .zero

    package init(host: String) { report.host = host }

    package var pools: [String: Status] { states.mapValues(\.status) }

    /// Whether another host is alive, and so would stop counting this one if the node left.
    package var hasOtherHosts: Bool { peers.keys.contains { hosts[$0.name] ?? report.host != report.host } }

    /// The time between unchanged reports to a member, which bounds a node's request rate.
    private var interval: Duration { max(Self.minInterval, .milliseconds(100) * peers.count) }

    /// Whether this node has its host's vote, and all confirmations of the previous voter have expired.
    private func isVoter(now: Duration) -> Bool { votingSince.map { now - $0 >= ActiveVoter.leaseTime } ?? false }

    /// Sets this node's identity, the other live members, and the hosts of all live and dead members by member name.
    package mutating func setMembers(
        local: ActiveReport.Member,
        others: Set<ActiveReport.Member>,
        hosts: [String: String],
        now: Duration
    ) {
        (report.sender, self.hosts) = (local, hosts)
        for (member, peer) in peers where peer.wasListed && !others.contains(member) {
            // A member that has left or restarted has no sessions.
            guard hosts[member.name] != nil, !others.contains(where: { $0.name == member.name }) else { continue }
            deadMemberVotesUntil = max(deadMemberVotesUntil, peer.holdsVoteUntil)
        }
        peers = peers.filter { others.contains($0) || !$1.wasListed && !$1.isQuiet(interval: interval, now: now) }
        for member in others { peers[member, default: ActivePeer()].wasListed = true }
    }

    /// The hosts that count although gossip does not list them, as after a restart, by member name.
    package var unlistedMembers: [String: String] {
        let known: Set<String> = Set(hosts.values).union([report.host ?? ""])
        return states.values.reduce(into: [:]) { all, pool in
            all.merge(pool.roster.members { !known.contains($0) }) { $1 }
        }
    }

    /// Returns the hosts that may be serving a pool without hearing of a switch, by member name.
    package func silentMembers(pool: String) -> [String: String] {
        guard let state = states[pool] else { return [:] }
        for case .silentHosts(let hosts) in state.status.risks { return state.roster.members(on: hosts.contains) }
        return [:]
    }

    /// Stops counting a member that is gone for good.
    package mutating func forget(member: String, on host: String) {
        for pool in states.keys { states[pool]?.roster.forget(member: member, on: host) }
    }

    // MARK: Reports

    /// Handles a member's request.
    package mutating func respond(to request: ActiveReport, now: Duration) -> ActiveReport {
        receive(request, at: now)
        let lifetime: Duration = ActivePeer.voteLifetime(interval: interval)
        peers[request.sender]?.holdsVoteUntil = now + lifetime
        var response: ActiveReport = report
        response.relayed = peers.compactMap { request.missing.contains($0.name) ? $1.relayedReport(now: now) : nil }
        guard isVoter(now: now) else { return response }
        for local in report.entries {
            guard let entry = request.entry(for: local, among: states.keys) else { continue }
            let isConfirmed: Bool? = states[local.pool]?.voter.confirm(
                entry,
                from: request.sender,
                sequence: request.sequence,
                local: local,
                now: now
            )
            if isConfirmed == true { response.confirmed.append(entry.pool) }
        }
        return response
    }

    /// Handles the end of a request, which failed if `response` is nil.
    package mutating func requestEnded(_ request: Request, response: ActiveReport?, now: Duration) {
        guard var peer = peers[request.member] else { return }
        (peer.isSending, peer.completedAt) = (false, now)
        if response?.sender == request.member {
            (peer.acknowledged, peer.failingSince, peer.reachedAt) = (request.report.sequence, nil, request.startedAt)
        } else {
            peer.failingSince = peer.failingSince ?? now
        }
        peers[request.member] = peer
        guard let response else { return }
        receive(response, at: now)
        for relayed in response.relayed {
            guard let third = BinaryPacker.decode(ActiveReport.self, in: relayed.bytes), peers[third.sender] != nil
            else { continue }
            // The extra hop adds an interval to the report's age.
            receive(third, at: min(now, now + interval - .milliseconds(relayed.ageMilliseconds)))
        }
        guard let host = response.host else { return }
        for pool in response.confirmed {
            states[pool]?.claim.confirm(by: host, sequence: request.report.sequence, requestedAt: request.startedAt)
        }
    }

    private mutating func receive(_ report: ActiveReport, at time: Duration) {
        var peer: ActivePeer = peers[report.sender] ?? ActivePeer()
        if report.sequence >= peer.report?.sequence ?? 0 { peer.report = report }
        peer.report?.relayed = []
        peer.heardAt = max(peer.heardAt ?? time, time)
        peers[report.sender] = peer
    }

    // MARK: Steps

    /// Advances all pools, and returns the requests to send.
    ///
    /// The caller must apply the gates before it collects the next inputs.
    package mutating func step(_ inputs: [Input], now: Duration, unixMilliseconds: UInt64) -> [Request] {
        updatePools(inputs, now: now)
        if states.values.contains(where: { $0.status.gate.isExpired(now: now) }) { resumeAfterPause(now: now) }
        advance(inputs, now: now, unixMilliseconds: unixMilliseconds)
        var new: ActiveReport = report
        (new.entries, new.isVoter) = (inputs.compactMap { states[$0.pool]?.entry }, isVoter(now: now))
        new.missing = peers.compactMap { $1.failingSince == nil ? nil : $0.name }.sorted()
        new.voteHolders = peers.filter { $1.failingSince != nil && $1.holdsVoteUntil > now }.keys.map(\.name).sorted()
        if new != report { new.sequence += 1 }
        report = new
        let due: [ActiveReport.Member] = peers.filter {
            !inputs.isEmpty && $1.isRequestDue(sequence: new.sequence, interval: interval(for: $1), now: now)
        }.keys.sorted()
        for member in due { peers[member]?.isSending = true }
        return due.map { Request(member: $0, report: new, startedAt: now) }
    }

    private func interval(for peer: ActivePeer) -> Duration {
        let needsVote: Bool = peer.report?.isVoter == true && report.entries.contains { $0.quorum != nil }
        guard needsVote || !report.missing.isEmpty else {
            return states.values.contains(where: \.witnessRule.needsHosts) ? interval / 2 : interval
        }
        if states.values.contains(where: \.status.gate.isSwitching) { return Self.switchingInterval }
        // A lease or a relayed report must outlast a few lost requests.
        return Self.minInterval / 2
    }

    /// Adds, renames and removes pools, and copies the inputs into their entries.
    private mutating func updatePools(_ inputs: [Input], now: Duration) {
        let renames: [String: String] = report.renames(in: inputs)
        var old: [String: ActivePool] = exchange(&states, with: [:])
        for input in inputs {
            var pool: ActivePool =
                old.removeValue(forKey: renames[input.pool] ?? input.pool)
                ?? ActivePool(firstSequence: report.sequence + 1, now: now)
            if let name = renames[input.pool] { pool.entry.formerNames.append(name) }
            pool.entry.formerNames = pool.entry.formerNames.suffix(Self.maxFormerNames).filter { name in
                !inputs.contains { $0.pool == name }
            }
            (pool.entry.pool, pool.entry.signature, pool.entry.votes) = (input.pool, input.signature, input.votes)
            (pool.entry.failsBack, pool.entry.quorum) = (input.failsBack, input.quorum)
            states[input.pool] = pool
        }
        // Nothing renews the lease of a removed pool, whose sessions may stay unless they need a quorum.
        for pool in old.values where pool.entry.quorum == nil { pool.claim.lease.setEnd(nil) }
    }

    private mutating func resumeAfterPause(now: Duration) {
        report.sequence += 1
        for (member, peer) in peers where !peer.isFailing {
            peers[member]?.failingSince = nil
            peers[member]?.heardAt = nil
        }
        for pool in states.keys { states[pool]?.resumeAfterPause(sequence: report.sequence, now: now) }
    }

    private mutating func advance(_ inputs: [Input], now: Duration, unixMilliseconds: UInt64) {
        let reachable: [ActiveReport.Member: ActivePeer] = peers.filter {
            !$1.isFailing || !$1.isQuiet(interval: interval, now: now)
        }
        var view: ActiveView = ActiveView(
            now: now,
            unixMilliseconds: unixMilliseconds,
            local: report.sender,
            host: report.host ?? "",
            hosts: hosts,
            isVoter: isVoter(now: now),
            nextSequence: report.sequence + 1,
            acknowledged: reachable.values.filter { !$0.isFailing }.map(\.acknowledged).min() ?? .max,
            unreachable: peers.keys.filter { reachable[$0] == nil }.map(\.name),
            hasPeers: !peers.isEmpty,
            voteLifetime: ActivePeer.voteLifetime(interval: interval),
            hasUnreachableVoteHolder: now < deadMemberVotesUntil
                || !Set(reachable.values.flatMap { $0.report?.voteHolders ?? [] })
                    .isSubset(of: reachable.keys.map(\.name) + [report.sender.name])
        )
        for input in inputs {
            guard let local = states[input.pool]?.entry else { continue }
            view.others = reachable.sorted { $0.key < $1.key }.compactMap { member, peer in
                guard let other = peer.report, let entry = other.entry(for: local, among: states.keys) else {
                    return nil
                }
                return ActiveView.Other(
                    member: member,
                    host: other.host ?? hosts[member.name] ?? member.name,
                    entry: entry,
                    sequence: other.sequence,
                    isVoter: other.isVoter && peer.failingSince == nil,
                    canConfirm: other.isVoter && !peer.isFailing,
                    isRecent: !peer.isQuiet(interval: interval, now: now),
                    isResponding: peer.reachedAt != nil && peer.failingSince == nil,
                    reachedAt: peer.reachedAt
                )
            }
            view.nonparticipants = reachable.compactMap { member, peer in
                peer.report != nil && peer.report?.entry(for: local, among: states.keys) == nil ? member.name : nil
            }.sorted()
            states[input.pool]?.advance(input, in: view)
        }
    }
}

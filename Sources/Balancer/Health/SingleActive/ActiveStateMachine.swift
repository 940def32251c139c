/// One node's part in choosing the backends of `single_active` pools.
///
/// The oldest member that has a pool decides. A node opens its gate only once every reachable member has reported the
/// same choice and no sessions elsewhere. See `docs/development/single-active.md`.
package struct ActiveStateMachine: Sendable {
    /// The local state of a pool.
    package struct Input: Sendable {
        package let pool: String
        let votes: [ActiveReport.Vote]
        let failsBack: Bool
        let drainTime: Duration
        /// The choice in the shared table.
        package var stored: ActiveChoice?
        /// The backend of the gate that all event loops follow, if they have no sessions on other backends.
        package var onlyBackend: String?

        /// Creates an input from the backends in order of preference, and the time that a planned switch gives sessions.
        package init(pool: String, votes: [ActiveReport.Vote], failsBack: Bool, drainTime: Duration) {
            (self.pool, self.votes, self.failsBack, self.drainTime) = (pool, votes, failsBack, drainTime)
        }
    }

    package struct Status: Equatable, Sendable {
        package fileprivate(set) var choice: ActiveChoice?
        package fileprivate(set) var gate: ActiveGate = ActiveGate()
        /// Whether the choice was made without knowledge of this node's previous backend, as in a partition.
        package fileprivate(set) var isConflict: Bool = false
        /// Why members may not be using the chosen backend, by member name.
        package var disagreements: [String: String] = [:]
        fileprivate var closesAt: Duration?
        /// The sequence number of the first report that listed the pool or followed a pause.
        fileprivate var firstSequence: UInt64

        fileprivate mutating func adopt(_ new: ActiveChoice, drainTime: Duration, now: Duration) {
            if let choice, new <= choice { return }
            choice = new
            guard new.backend != gate.backend else { return }
            isConflict = gate.phase == .open && new.previous != gate.backend
            let deadline: Duration = new.reason == .failed || isConflict ? now : now + drainTime
            closesAt = min(closesAt ?? deadline, deadline)
            (gate.backend, gate.phase) = (new.backend, .draining)
        }
    }

    /// How long a gate stays valid, which is less than members wait for a silent node.
    private static let gateLifetime: Duration = .milliseconds(1_500)

    package private(set) var pools: [String: Status] = [:]
    /// The report to send in requests and responses.
    package private(set) var report: ActiveReport = ActiveReport()
    private var peers: [ActiveReport.Member: ActivePeer] = [:]

    package init() {}

    /// The time between unchanged reports to a member, which bounds a node's request rate.
    private var interval: Duration { max(.seconds(1), .milliseconds(100) * peers.count) }

    /// Sets this node's identity and the other live members.
    package mutating func setMembers(local: ActiveReport.Member, others: Set<ActiveReport.Member>, now: Duration) {
        report.sender = local
        peers = peers.filter { others.contains($0) || !$1.wasListed && !$1.isQuiet(interval: interval, now: now) }
        for member in others { peers[member, default: ActivePeer()].wasListed = true }
    }

    package mutating func receive(_ report: ActiveReport, now: Duration) {
        var peer: ActivePeer = peers[report.sender] ?? ActivePeer()
        if report.sequence >= peer.report?.sequence ?? 0 { peer.report = report }
        peer.heardAt = now
        peers[report.sender] = peer
    }

    /// Handles the end of a request, which failed if `response` is nil.
    package mutating func requestEnded(to member: ActiveReport.Member, response: ActiveReport?, now: Duration) {
        guard var peer = peers[member], let sequence = peer.sending else { return }
        (peer.sending, peer.completedAt) = (nil, now)
        if response?.sender == member {
            (peer.acknowledged, peer.failingSince) = (sequence, nil)
        } else {
            peer.failingSince = peer.failingSince ?? now
        }
        peers[member] = peer
        if let response { receive(response, now: now) }
    }

    /// Advances all pools, and returns the members that ``report`` must be sent to.
    ///
    /// The caller must apply the gates before it collects the next inputs.
    package mutating func step(_ inputs: [Input], now: Duration, unixMilliseconds: UInt64) -> [ActiveReport.Member] {
        let names: Set<String> = Set(inputs.map(\.pool))
        pools = pools.filter { names.contains($0.key) }
        if pools.values.contains(where: { $0.gate.isExpired(now: now) }) { rejoin(now: now) }
        let entries: [ActiveReport.Entry] = inputs.map { advance($0, now: now, unixMilliseconds: unixMilliseconds) }
        if entries != report.entries { (report.entries, report.sequence) = (entries, report.sequence + 1) }
        let sequence: UInt64 = report.sequence
        let due: [ActiveReport.Member] = peers.filter {
            !entries.isEmpty && $1.isRequestDue(sequence: sequence, interval: interval, now: now)
        }.keys.sorted()
        for member in due { peers[member]?.sending = sequence }
        return due
    }

    /// Closes all gates until every member has responded to a new report.
    private mutating func rejoin(now: Duration) {
        report.sequence += 1
        for (member, peer) in peers where !peer.isFailing { peers[member]?.failingSince = nil }
        for (pool, var status) in pools {
            (status.gate.phase, status.closesAt, status.firstSequence) = (.closing, now, report.sequence)
            pools[pool] = status
        }
    }

    private mutating func advance(_ input: Input, now: Duration, unixMilliseconds: UInt64) -> ActiveReport.Entry {
        var status: Status = pools[input.pool] ?? Status(firstSequence: report.sequence + 1)
        let reachable: [ActiveReport.Member: ActivePeer] = peers.filter {
            !$1.isFailing || !$1.isQuiet(interval: interval, now: now)
        }
        let others: [ActiveReport.Member: ActiveReport.Entry] = reachable.compactMapValues { $0.entry(of: input.pool) }
        if let latest = (others.values.map(\.choice) + [input.stored]).compactMap(\.self).max() {
            status.adopt(latest, drainTime: input.drainTime, now: now)
        }
        // Members that do not know that this node has the pool would switch without waiting for it.
        let isKnown: Bool = reachable.values.allSatisfy { $0.acknowledged >= status.firstSequence || $0.isFailing }
        var entry: ActiveReport.Entry = ActiveReport.Entry(pool: input.pool, choice: status.choice, votes: input.votes)
        if isKnown, others.keys.allSatisfy({ report.sender < $0 }),
            let change = ActiveRule(local: entry, voters: [entry] + others.values).change(failsBack: input.failsBack)
        {
            let choice: ActiveChoice = ActiveChoice(
                change.backend,
                replacing: status.choice,
                reason: change.reason,
                decider: report.sender.name,
                unixMilliseconds: unixMilliseconds
            )
            status.adopt(choice, drainTime: input.drainTime, now: now)
        }
        entry.choice = status.choice
        entry.isClear = input.onlyBackend != nil && input.onlyBackend == status.gate.backend
        if isKnown, entry.isClear, others.values.allSatisfy({ $0.choice == entry.choice && $0.isClear }) {
            (status.gate.phase, status.closesAt) = (.open, nil)
        } else if let deadline = status.closesAt, deadline <= now {
            status.gate.phase = .closing
        }
        if peers.isEmpty {
            status.gate.expiresAt = nil
        } else if status.gate.expiresAt ?? now <= now + Self.gateLifetime * 2 / 3 {
            status.gate.expiresAt = now + Self.gateLifetime
        }
        status.disagreements = [:]

        if status.gate.phase == .open, let backend = status.gate.backend {
            for member in peers.keys where reachable[member] == nil {
                status.disagreements[member.name] = "unreachable"
            }
            for (member, other) in others { status.disagreements[member.name] = other.disagreement(with: backend) }
            status.disagreements[report.sender.name] = entry.disagreement(with: backend)
        }
        pools[input.pool] = status
        return entry
    }
}

extension ActiveReport.Entry {
    fileprivate func disagreement(with backend: String) -> String? {
        if let choice, choice.backend != backend { return "other_backend" }
        guard let state = state(of: backend) else { return "backend_missing" }
        return state == .down ? "backend_down" : nil
    }
}

/// A node's request to write to one server, and the hosts' confirmations of it.
struct ActiveClaim: Sendable {
    /// How long a confirmation counts, from when it was requested.
    ///
    /// It is shorter than the voter's promise, to allow for clock drift and for closing the sessions.
    private static let lifetime: Duration = ActiveVoter.leaseTime - .milliseconds(500)

    private(set) var server: String?
    private(set) var lease: ActiveLease = ActiveLease()
    /// Since when no member is known to use a lease for another server.
    private var uncontestedSince: Duration
    /// The sequence number of the first report with this claim.
    private var firstSequence: UInt64 = .max
    private var expiryByHost: [String: Duration] = [:]
    private var wasValid: Bool = false

    init(now: Duration) { uncontestedSince = now }

    /// Returns the confirmations and claims another server.
    mutating func move(to server: String?, endsLease: Bool, in view: ActiveView) {
        if endsLease { exchange(&lease, with: ActiveLease()).setEnd(.zero) }
        (self.server, uncontestedSince, firstSequence) = (server, view.now, view.nextSequence)
        (expiryByHost, wasValid) = ([:], false)
    }

    /// Records a confirmation, unless it responds to a request for an earlier claim.
    mutating func confirm(by host: String, sequence: UInt64, requestedAt: Duration) {
        guard sequence >= firstSequence else { return }
        expiryByHost[host] = max(expiryByHost[host] ?? .zero, requestedAt + Self.lifetime)
    }

    /// Extends the lease to the time until which `quorum` hosts confirm it, and returns whether it is valid.
    ///
    /// Without a quorum, the lease is left to ``WitnessRule``.
    mutating func renew(quorum: Int?, now: Duration) -> Bool {
        expiryByHost = expiryByHost.filter { $0.value > now }
        if let quorum { lease.setEnd(expiryByHost.values.sorted(by: >).dropFirst(quorum - 1).first ?? .zero) }
        let isValid: Bool = quorum == nil || lease.isValid(now: now)
        wasValid = wasValid || isValid
        return isValid
    }

    var hostCount: Int { expiryByHost.count }

    /// Restarts the wait for confirmations if a member still has sessions on another server, whose lease binds the voters.
    mutating func waitForDrainingMembers(in view: ActiveView) {
        let isContested: Bool = view.others.contains {
            $0.isRecent && !$0.entry.isClear && $0.entry.claim != nil && $0.entry.claim != server
        }
        if isContested { uncontestedSince = view.now }
    }

    /// Whether voters may still be waiting for earlier leases to end.
    func isPending(now: Duration) -> Bool {
        !wasValid && now - uncontestedSince < ActiveVoter.leaseTime + ActivePeer.timeout
    }
}

/// A host's vote in one pool, which confirms one server at a time.
struct ActiveVoter: Sendable {
    /// How long a confirmation binds its voter; all releases must agree on it.
    static let leaseTime: Duration = .seconds(5)

    private let createdAt: Duration
    private var server: String?
    /// The outstanding confirmations, each with the sequence number of its request.
    private var holders: [ActiveReport.Member: (sequence: UInt64, until: Duration)] = [:]

    init(now: Duration) { createdAt = now }

    /// Takes back a member's confirmation if a later report claims another server.
    mutating func observe(claim: String?, of member: ActiveReport.Member, sequence: UInt64) {
        if let held = holders[member], held.sequence < sequence, claim != server { holders[member] = nil }
    }

    /// Returns whether the host confirms the claim in a member's `request`; `local` is the voter's own entry.
    mutating func confirm(
        _ request: ActiveReport.Entry,
        from member: ActiveReport.Member,
        sequence: UInt64,
        local: ActiveReport.Entry,
        now: Duration
    ) -> Bool {
        // A pool that was removed and added again may have confirmed any server.
        guard now >= createdAt + Self.leaseTime else { return false }
        observe(claim: request.claim, of: member, sequence: sequence)
        holders = holders.filter { $0.value.until > now }
        guard let claim = request.claim, let choice = local.choice, holders.isEmpty || claim == server else {
            return false
        }
        // During a planned switch, a member keeps its confirmation until its old sessions have ended.
        let isDraining: Bool = holders[member] != nil && request.choice == choice && !request.isClear
        guard isDraining || claim == local.resolve(choice.target).server else { return false }
        server = claim
        holders[member] = (max(sequence, holders[member]?.sequence ?? 0), now + Self.leaseTime)
        return true
    }
}

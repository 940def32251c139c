/// The cluster as one `single_active` pool sees it during one step.
struct ActiveView {
    /// Another reachable member that has the pool.
    struct Other {
        let member: ActiveReport.Member
        let host: String
        let entry: ActiveReport.Entry
        let sequence: UInt64
        /// Whether the member votes for its host and has responded to the last request.
        let isVoter: Bool
        /// Whether the member votes for its host and is reachable without a relay, even if some requests are lost.
        let canConfirm: Bool
        /// Whether the member's report arrived lately, and not before a pause of this node.
        let isRecent: Bool
        /// Whether the member has responded to the last request.
        let isResponding: Bool
        /// When the latest request began to which the member responded.
        let reachedAt: Duration?
    }

    let now: Duration
    let unixMilliseconds: UInt64
    let local: ActiveReport.Member
    let host: String
    /// The hosts of all members by member name, including dead members; empty without a cluster.
    let hosts: [String: String]
    /// Whether this node votes for its host.
    let isVoter: Bool
    /// The sequence number of the next changed report.
    let nextSequence: UInt64
    /// The highest sequence number that all reachable members have acknowledged.
    let acknowledged: UInt64
    /// The names of the members that gossip shows alive, but whose reports arrive neither directly nor relayed.
    let unreachable: [String]
    let hasPeers: Bool
    /// See ``ActivePeer/voteLifetime(interval:)``.
    let voteLifetime: Duration
    /// Whether a member that this node cannot wait for may count a vote of this node or of a reachable member.
    let hasUnreachableVoteHolder: Bool
    /// The other members, oldest first.
    var others: [Other] = []
    /// The names of the reachable members whose reports lack the pool.
    var nonparticipants: [String] = []

    var knownHostCount: Int { Set(hosts.values).count }
    var reachableHostCount: Int { Set(others.map(\.host) + [host]).count }
    var votingHostCount: Int { Set(others.filter(\.canConfirm).map(\.host) + (isVoter ? [host] : [])).count }
    var hasMajority: Bool { reachableHostCount * 2 > knownHostCount }
    /// Whether this node may be the one that has lost its network.
    var isIsolated: Bool { !hosts.isEmpty && (others.isEmpty || !hasMajority) }

    /// Returns until when each of these hosts counts as responding.
    func voteExpiries(of names: [String]) -> [Duration] {
        let reachedAt: [String: Duration] = Dictionary(
            others.compactMap { other in other.reachedAt.map { (other.host, $0) } } + [(host, now)],
            uniquingKeysWith: max
        )
        return names.compactMap { reachedAt[$0].map { $0 + voteLifetime } }
    }

    /// Returns the voters for ``ActiveRule``.
    ///
    /// Members reconnect one by one after a partition. Those that only others reach so far vote for the current backend.
    func voters(with entry: ActiveReport.Entry) -> [(entry: ActiveReport.Entry, host: String)] {
        let present: [(entry: ActiveReport.Entry, host: String)] = [(entry, host)] + others.map { ($0.entry, $0.host) }
        guard let target = entry.choice?.target else { return present }
        let absent: Set<String> = Set(others.flatMap { $0.entry.side?.partners ?? [] })
            .subtracting(others.map(\.member.name) + [local.name])
        return present + absent.map { (ActiveReport.Entry(votes: [ActiveReport.Vote(target, .up)]), hosts[$0] ?? $0) }
    }

    /// Returns why members may not be using the chosen backend, by member name.
    func disagreements(with entry: ActiveReport.Entry) -> [String: String] {
        func reason(_ other: ActiveReport.Entry) -> String? {
            if other.isFenced { return "no_quorum" }
            guard let target = entry.choice?.target else { return nil }
            if let choice = other.choice, other.resolve(choice.target) != other.resolve(target) {
                return "other_backend"
            }
            guard let state = other.state(of: target) else { return "backend_missing" }
            return state == .down ? "backend_down" : nil
        }
        var reasons: [String: String] = [:]
        for name in unreachable { reasons[name] = "unreachable" }
        for other in others { reasons[other.member.name] = reason(other.entry) }
        reasons[local.name] = reason(entry)
        return reasons
    }

    /// Names the members that have the chosen backend at another address, which may be another server.
    func addressWarnings(for entry: ActiveReport.Entry) -> [String] {
        guard let choice = entry.choice, let local = entry.resolve(choice.target).server else { return [] }
        return others.compactMap { other in
            guard other.entry.choice == choice, let server = other.entry.resolve(choice.target).server, server != local
            else { return nil }
            return "\(other.member.name) has \(choice.backend) at \(server), but this node at \(local)"
        }
    }

    /// Returns the reasons why the pool's quorum does not rule out two writers.
    func warnings(quorum: Int?) -> [String] {
        func text(_ quorum: Int?) -> String { quorum.map { "quorum \($0)" } ?? "no quorum setting" }
        var warnings: [String] = others.filter { $0.entry.quorum != quorum }.map {
            "\($0.member.name) has \(text($0.entry.quorum)), but this node has \(text(quorum))"
        }
        guard let quorum else { return warnings }
        if quorum * 2 <= knownHostCount {
            warnings.append("quorum \(quorum) is not above half of the \(knownHostCount) hosts")
        }
        var voting: Set<String> = isVoter ? [host] : []
        for other in others where other.isVoter && !voting.insert(other.host).inserted {
            warnings.append("\(other.member.name) is a second voter for host \(other.host); give it its own node.host")
        }
        return warnings
    }
}

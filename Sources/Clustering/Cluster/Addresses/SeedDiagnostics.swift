import Gossip

/// Tracks failed attempts to contact seeds, for diagnostics.
struct SeedDiagnostics {
    /// Why a seed is not in the cluster.
    enum Problem: Sendable, CaseIterable {
        /// The seed accepts requests but never responds, because it cannot decrypt them.
        case noResponse
        /// The seed uses a key that this node does not have.
        case keyMismatch
        /// The seed has this node's key, but its packets fail authentication, which indicates a different cluster name.
        case clusterMismatch
        /// TCP connections to the seed fail.
        case unreachable
        /// The seed accepts connections but sends nothing.
        case timedOut
        /// The service at this address is not an Apus node.
        case notApus
        /// The seed has only IPv6 addresses while this node's socket supports only IPv4, or the reverse.
        case ipVersionMismatch

        /// The problem that a dropped packet or frame indicates about its sender, if any.
        init?(_ reason: PacketDropReason, _ transport: GossipTrafficCount.Transport) {
            switch reason {
            case .unknownKey, .unsealed: self = .keyMismatch
            case .badSeal: self = .clusterMismatch
            case .badMagic, .oversized: if transport == .tcp { self = .notApus } else { return nil }
            case .unsupportedVersion, .replayed, .fromSelf, .superseded, .malformed: return nil
            }
        }
    }

    /// How long attempts to contact a seed must keep failing before the problem is reported.
    let gracePeriod: Duration

    private struct FailureRecord {
        var problem: Problem
        var firstFailedAt: Duration
        var lastFailedAt: Duration
    }

    private var failuresByAddress: [PeerAddress: FailureRecord] = [:]

    init(gracePeriod: Duration) {
        self.gracePeriod = gracePeriod
    }

    /// Records the outcome of a contact attempt or of an incoming packet.
    ///
    /// Nil means success.
    mutating func record(_ problem: Problem?, at address: PeerAddress, now: Duration) {
        guard let problem else { return failuresByAddress[address] = nil }
        guard var contact = failuresByAddress[address] else {
            return failuresByAddress[address] = FailureRecord(problem: problem, firstFailedAt: now, lastFailedAt: now)
        }
        contact.lastFailedAt = now
        // Do not overwrite a known key or cluster name mismatch with the less specific "no response".
        let isLessSpecific =
            problem == .noResponse && (contact.problem == .keyMismatch || contact.problem == .clusterMismatch)
        if !isLessSpecific { contact.problem = problem }
        failuresByAddress[address] = contact
    }

    /// Clears the problems of addresses that now have a live member.
    mutating func clearProblems(where isLive: (PeerAddress) -> Bool) {
        for address in failuresByAddress.keys where isLive(address) { failuresByAddress[address] = nil }
    }

    /// Returns why the seed at this address cannot be contacted; nil unless it has been failing for the whole grace period.
    func problem(at address: PeerAddress) -> Problem? {
        failuresByAddress[address].flatMap { $0.lastFailedAt - $0.firstFailedAt >= self.gracePeriod ? $0.problem : nil }
    }
}

extension SeedDiagnostics.Problem {
    /// The machine-readable name of the seed problem.
    var name: String {
        switch self {
        case .noResponse: "unanswered"
        case .keyMismatch: "other_key"
        case .clusterMismatch: "other_cluster"
        case .unreachable: "unreachable"
        case .timedOut: "silent"
        case .notApus: "foreign"
        case .ipVersionMismatch: "other_ip_version"
        }
    }

    /// A description of the seed problem and how to fix it, shown after the seed's name.
    var message: String {
        switch self {
        case .noResponse:
            "closes connections without responding: check that cluster.key_file and cluster.name match"
        case .keyMismatch: "uses a different key: give both nodes the same cluster.key_file"
        case .clusterMismatch: "belongs to a different cluster: give both nodes the same cluster.name"
        case .unreachable: "cannot be reached over TCP: start it, or open its port for UDP and TCP"
        case .timedOut: "accepts connections but does not respond: correct its port in cluster.join, or restart it"
        case .notApus: "is not an Apus node: correct its address in cluster.join"
        case .ipVersionMismatch: "is unreachable (IPv4/IPv6 mismatch): set cluster.address to [::]:PORT"
        }
    }
}

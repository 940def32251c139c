import Gossip

/// Tracks failed attempts to contact seeds, for diagnostics.
struct SeedDiagnostics {
    /// Why a seed is not in the cluster.
    enum Problem: Sendable, CaseIterable {
        /// The seed accepts requests but never responds, because it cannot decrypt them.
        case noResponse
        /// The seed uses a key that this node does not have.
        case otherKey
        /// The seed uses this node's key, but its packets fail authentication.
        case otherCluster
        /// TCP connections fail.
        case unreachable
        /// The seed accepts connections but sends nothing.
        case timedOut
        /// The service at this address is not an Apus node.
        case foreign
        /// All its addresses are of an IP version that this node's socket does not have.
        case otherVersion

        /// The problem that a dropped packet or frame indicates about its sender, if any.
        init?(_ reason: PacketDropReason, _ transport: TrafficCount.Transport) {
            switch reason {
            case .unknownKey, .unsealed: self = .otherKey
            case .badSeal: self = .otherCluster
            case .foreign, .oversized: if transport == .tcp { self = .foreign } else { return nil }
            case .otherVersion, .replayed, .fromSelf, .superseded, .malformed: return nil
            }
        }
    }

    /// How long attempts must keep failing before they are reported.
    let gracePeriod: Duration

    private struct Contact {
        var problem: Problem
        var since: Duration
        var lastAt: Duration
    }

    private var contacts: [PeerAddress: Contact] = [:]

    init(gracePeriod: Duration) {
        self.gracePeriod = gracePeriod
    }

    /// Records the outcome of a contact attempt or of an incoming packet.
    ///
    /// Nil means success.
    mutating func record(_ problem: Problem?, at address: PeerAddress, now: Duration) {
        guard let problem else { return contacts[address] = nil }
        guard var contact = contacts[address] else {
            return contacts[address] = Contact(problem: problem, since: now, lastAt: now)
        }
        contact.lastAt = now
        // A key or cluster mismatch is more specific than a missing response.
        let isVague = problem == .noResponse && (contact.problem == .otherKey || contact.problem == .otherCluster)
        if !isVague { contact.problem = problem }
        contacts[address] = contact
    }

    /// Clears the problems of addresses that now have a live member.
    mutating func forget(where isLive: (PeerAddress) -> Bool) {
        for address in contacts.keys where isLive(address) { contacts[address] = nil }
    }

    /// The problem at an address, if it has outlasted the grace period.
    func problem(at address: PeerAddress) -> Problem? {
        contacts[address].flatMap { $0.lastAt - $0.since >= self.gracePeriod ? $0.problem : nil }
    }
}

extension SeedDiagnostics.Problem {
    /// The machine-readable name.
    var name: String {
        switch self {
        case .noResponse: "unanswered"
        case .otherKey: "other_key"
        case .otherCluster: "other_cluster"
        case .unreachable: "unreachable"
        case .timedOut: "silent"
        case .foreign: "foreign"
        case .otherVersion: "other_ip_version"
        }
    }

    /// The problem and its remedy.
    var message: String {
        switch self {
        case .noResponse:
            "closes connections without responding: check that cluster.key_file and cluster.name match"
        case .otherKey: "uses a different key: give both nodes the same cluster.key_file"
        case .otherCluster: "belongs to a different cluster: give both nodes the same cluster.name"
        case .unreachable: "cannot be reached over TCP: start it, or open its port for UDP and TCP"
        case .timedOut: "accepts connections but does not respond: correct its port in cluster.join, or restart it"
        case .foreign: "is not an Apus node: correct its address in cluster.join"
        case .otherVersion: "has only addresses of the other IP version: set cluster.address to [::] with its port"
        }
    }
}

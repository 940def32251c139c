package import Gossip

/// The cluster as one node sees it at one moment, with what an operator wants to know besides the view.
package struct ClusterReport: Sendable {
    package struct Member: Sendable {
        package var identity: MemberIdentity
        package var state: MemberState
        /// The address that it advertises for gossip: `10.0.0.5:7946` or `[2001:db8::5]:7946`.
        package var address: String
        package var facts: NodeFacts
        package var isTCPOnly: Bool
        /// Its protocol number (``GossipProtocol``); nil until it has stated one itself.
        package var protocolNumber: UInt8?
        /// Time since its last message to this node; nil when there was none, zero for the node itself.
        package var lastHeardAge: Duration?
        /// Time since it was found dead or left; nil while it lives.
        package var goneAge: Duration?
        /// Exchanges it is serving, by its last load report.
        package var inFlight: Int
        /// Client connections open at it that came from shared sockets, by its last load report.
        package var connections: Int
        /// One more than the client connections it has accepted from shared sockets since it began, modulo 2^32 without 0, by its
        /// last load report; 0 when it accepts from none.
        package var accepted: Int
        /// New work that comes to it, in balancing decisions a second over all pools, by its last load report.
        package var requestsPerSecond: Double
        /// Whether it is the node that was asked.
        package var isOwn: Bool
    }

    /// A member to join that does not take part, or a member to which not all traffic passes.
    package struct Trouble: Sendable, Equatable {
        /// The word for a seed whose name has no address.
        static let unknownName = "unknown_name"
        /// All words for what keeps a seed from taking part.
        package static let ofSeeds = SeedContacts.Trouble.allCases.map(\.name) + [Self.unknownName]
        /// All words for what does not pass to a member.
        package static let ofMembers = MemberFault.allCases.map(\.rawValue)

        /// A seed as the configuration has it, `HOST:PORT`; or a member's name.
        package var name: String
        package var kind: String
        /// What is wrong, and what to do.
        package var text: String
    }

    package var clusterName: String
    /// The short hash of the key that seals; nil without one.
    package var keyID: String?
    /// Whether packets are not sealed.
    package var isInsecure: Bool { self.keyID == nil }
    /// Whether the node has joined the cluster.
    package var isJoined: Bool
    /// Whether no other member is known to live, though the configuration names some.
    package var isAlone: Bool
    /// Whether it is alone although the configuration names members on other hosts, or names that cannot be looked up.
    package var isCutOff: Bool
    /// Members to join that have not taken part for a while.
    package var missingSeeds: [Trouble]
    /// Living members to which not all traffic of this node passes.
    package var blockedMembers: [Trouble]
    /// The lowest protocol number of the node and all living members; see ``GossipProtocol``.
    package var commonProtocol: UInt8
    /// All members that are remembered, this node included, by name; empty before the service runs.
    package var members: [Member]
    /// Decisions in force, by subject.
    package var decisions: [Decision]
    /// Received and sent traffic since the start; always the same entries, in the same order.
    package var traffic: [TrafficCount]
    /// The number of senders whose packet counters are remembered against replays.
    package var rememberedSenders: Int
}

package import Gossip

/// A snapshot of the cluster for operators: this node's view plus diagnostics.
package struct ClusterReport: Sendable {
    package struct Member: Sendable {
        package var identity: MemberIdentity
        package var state: MemberState
        /// The advertised gossip address: `10.0.0.5:7946` or `[2001:db8::5]:7946`.
        package var address: String
        package var metadata: MemberMetadata
        package var isTCPOnly: Bool
        /// The member's gossip protocol version, or nil until it announces one.
        package var protocolNumber: UInt8?
        /// The time since the member's last message.
        ///
        /// Nil if there was none, and zero for this node.
        package var timeSinceLastSeen: Duration?
        /// The time since the member died or left, or nil while it is live.
        package var timeSinceGone: Duration?
        /// The member's in-flight request count, from its last load report.
        package var inFlight: Int
        /// The member's last reported number of open client connections on listening sockets that its host's instances share.
        package var connections: Int
        /// The member's last reported count of connections accepted from listening sockets that its host's instances share.
        ///
        /// The counter wraps around; 0 means that the member uses no shared socket.
        package var acceptCounter: Int
        /// The member's backend selections per second over all pools, from its last load report.
        package var requestsPerSecond: Double
        /// Whether this member is the reporting node.
        package var isLocal: Bool
    }

    /// A problem with a seed that has not joined, or with a member that is outdated or partly blocked.
    package struct Problem: Sendable, Equatable {
        /// The ``kind`` value for a seed whose host name does not resolve.
        static let unresolvedNameKind = "unknown_name"
        /// The ``kind`` value for an ``OutdatedMember``.
        static let outdatedKind: String = "old_protocol"
        /// All kinds of seed problem.
        package static let seedProblemKinds = SeedDiagnostics.Problem.allCases.map(\.name) + [Self.unresolvedNameKind]
        /// All kinds of member connectivity problem.
        package static let memberProblemKinds = MemberConnectivityProblem.allCases.map(\.rawValue) + [Self.outdatedKind]

        /// The seed as configured (`HOST:PORT`), or the member's name.
        package var name: String
        package var kind: String
        /// The problem and its remedy.
        package var message: String
    }

    package var clusterName: String
    /// The ID of the key that encrypts outgoing gossip, or nil in insecure mode.
    package var keyID: String?
    /// Whether gossip traffic is neither encrypted nor authenticated.
    package var isInsecure: Bool { self.keyID == nil }
    /// Whether the node has joined the cluster.
    package var isJoined: Bool
    /// Whether there is no other live member, though seeds are configured.
    package var hasNoLivePeers: Bool
    /// Whether the node is alone despite having seeds on other hosts or seeds that do not resolve.
    package var isIsolatedFromRemoteSeeds: Bool
    /// Whether the node has seeds on other hosts, but has learned of no member there since it started.
    package var mayHaveUnknownMembers: Bool
    /// The seeds that have been failing for a while.
    package var failingSeeds: [Problem]
    /// The live members to which some traffic is blocked.
    package var memberConnectivityProblems: [Problem]
    /// The lowest gossip protocol version among all live members, including this node.
    package var lowestGossipProtocolVersion: UInt8
    /// All known members, including this node, sorted by name.
    ///
    /// Empty before the service runs.
    package var members: [Member]
    /// The active backend overrides, sorted by pool, backend and property.
    package var overrides: [BackendOverride]
    /// Gossip traffic totals since startup, with one entry per direction, transport and outcome, in a fixed order.
    package var traffic: [GossipTrafficCount]
    /// The number of senders for which replay protection state is kept.
    package var replayProtectedSenderCount: Int
}

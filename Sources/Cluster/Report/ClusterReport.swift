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
        /// The member's ``GossipProtocol`` number, or nil until it announces one.
        package var protocolNumber: UInt8?
        /// The time since the member's last message.
        ///
        /// Nil if there was none, and zero for this node.
        package var timeSinceLastSeen: Duration?
        /// The time since the member died or left, or nil while it is live.
        package var timeSinceGone: Duration?
        /// The member's in-flight exchanges, from its last load report.
        package var inFlight: Int
        /// The member's open client connections from shared sockets, from its last load report.
        package var connections: Int
        /// The member's last reported counter of accepted connections; see ``LoadReport/accepted``.
        package var accepted: Int
        /// The member's backend selections per second over all pools, from its last load report.
        package var requestsPerSecond: Double
        /// Whether this member is the reporting node.
        package var isLocal: Bool
    }

    /// A problem with a seed that has not joined, or with a member whose traffic is partly blocked.
    package struct Problem: Sendable, Equatable {
        /// The ``kind`` value for a seed whose host name does not resolve.
        static let unresolvedNameKind = "unknown_name"
        /// All kinds of seed problem.
        package static let seedKinds = SeedDiagnostics.Problem.allCases.map(\.name) + [Self.unresolvedNameKind]
        /// All kinds of member connectivity problem.
        package static let memberKinds = MemberLinkProblem.allCases.map(\.rawValue)

        /// The seed as configured (`HOST:PORT`), or the member's name.
        package var name: String
        package var kind: String
        /// The problem and its remedy.
        package var message: String
    }

    package var clusterName: String
    /// The ID of the sealing key, or nil in insecure mode.
    package var keyID: String?
    /// Whether gossip traffic is neither encrypted nor authenticated.
    package var isInsecure: Bool { self.keyID == nil }
    /// Whether the node has joined the cluster.
    package var isJoined: Bool
    /// Whether there is no other live member, though seeds are configured.
    package var isAlone: Bool
    /// Whether the node is alone despite having seeds on other hosts or seeds that do not resolve.
    package var isIsolated: Bool
    /// The seeds that have been failing for a while.
    package var missingSeeds: [Problem]
    /// The live members to which some traffic is blocked.
    package var blockedMembers: [Problem]
    /// The lowest protocol number of the node and all live members; see ``GossipProtocol``.
    package var commonProtocol: UInt8
    /// All known members, including this node, sorted by name.
    ///
    /// Empty before the service runs.
    package var members: [Member]
    /// The active backend overrides, sorted by pool, backend and property.
    package var overrides: [BackendOverride]
    /// Received and sent traffic since the start; always the same entries, in the same order.
    package var traffic: [TrafficCount]
    /// The number of senders for which replay protection state is kept.
    package var trackedSenderCount: Int
}

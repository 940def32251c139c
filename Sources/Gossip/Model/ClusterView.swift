/// An immutable snapshot of the cluster as one node sees it.
package struct ClusterView: Sendable, Equatable {
    package struct Member: Sendable, Equatable {
        package var identity: MemberIdentity
        package var state: MemberState
        /// The member's primary gossip address.
        package var address: PeerAddress
        package var otherAddresses: [PeerAddress]
        package var metadata: MemberMetadata
        /// Whether the member is reachable only over TCP, which suggests that UDP is blocked.
        package var isTCPOnly: Bool
        /// Whether this node cannot reach the member over UDP or TCP, though other members can.
        package var isPartitioned: Bool
        /// The types of traffic that do not reach the member.
        package var linkFailures: [LinkFailure]
        /// The member's ``GossipProtocol`` number, or nil until it announces one.
        package var protocolNumber: UInt8?
        /// The monotonic time at which the member died or left, or nil while it is live.
        package var goneSince: Duration?

        package init(
            identity: MemberIdentity,
            state: MemberState,
            address: PeerAddress,
            otherAddresses: [PeerAddress] = [],
            metadata: MemberMetadata,
            isTCPOnly: Bool = false,
            isPartitioned: Bool = false,
            linkFailures: [LinkFailure] = [],
            protocolNumber: UInt8? = nil,
            goneSince: Duration? = nil
        ) {
            self.identity = identity
            self.state = state
            self.address = address
            self.otherAddresses = otherAddresses
            self.metadata = metadata
            self.isTCPOnly = isTCPOnly
            self.isPartitioned = isPartitioned
            self.linkFailures = linkFailures
            self.protocolNumber = protocolNumber
            self.goneSince = goneSince
        }

        /// Whether the member is alive or suspect.
        package var isLive: Bool { state == .alive || state == .suspect }
    }

    /// The node whose view this is.
    package var local: MemberIdentity
    /// All known members, including this node, one per name and sorted by identity.
    ///
    /// Members about to be purged are omitted.
    package var members: [Member]
    /// The active overrides, sorted by subject.
    package var overrides: [BackendOverride]
    /// The lowest protocol number of the node and all live members; see ``GossipProtocol``.
    package var commonProtocol: UInt8

    package init(
        local: MemberIdentity,
        members: [Member],
        overrides: [BackendOverride],
        commonProtocol: UInt8 = GossipProtocol.first
    ) {
        self.local = local
        self.members = members
        self.overrides = overrides
        self.commonProtocol = commonProtocol
    }

    /// The live members, the node itself included.
    package var liveMembers: [Member] { members.filter(\.isLive) }
}

/// An immutable snapshot of the cluster as one node sees it.
package struct ClusterView: Sendable, Equatable {
    package struct Member: Sendable, Equatable {
        package var identity: MemberIdentity
        package var state: MemberState
        /// The member's primary gossip address.
        package var address: PeerAddress
        package var alternateAddresses: [PeerAddress]
        package var metadata: MemberMetadata
        /// Whether the member is reachable only over TCP, which suggests that UDP is blocked.
        package var isTCPOnly: Bool
        /// Whether this node cannot reach the member over UDP or TCP, though other members can.
        package var isPartitioned: Bool
        /// The types of traffic that do not reach the member.
        package var linkFailures: [PartialConnectivityFailure]
        /// The member's ``GossipProtocolVersion`` number, or nil until it announces one.
        package var protocolNumber: UInt8?
        /// The monotonic time at which the member died or left, or nil while it is live.
        package var goneSince: Duration?

        package init(
            identity: MemberIdentity,
            state: MemberState,
            address: PeerAddress,
            alternateAddresses: [PeerAddress] = [],
            metadata: MemberMetadata,
            isTCPOnly: Bool = false,
            isPartitioned: Bool = false,
            linkFailures: [PartialConnectivityFailure] = [],
            protocolNumber: UInt8? = nil,
            goneSince: Duration? = nil
        ) {
            self.identity = identity
            self.state = state
            self.address = address
            self.alternateAddresses = alternateAddresses
            self.metadata = metadata
            self.isTCPOnly = isTCPOnly
            self.isPartitioned = isPartitioned
            self.linkFailures = linkFailures
            self.protocolNumber = protocolNumber
            self.goneSince = goneSince
        }

        /// Whether the member is alive or suspect.
        package var isLive: Bool { state == .alive || state == .suspect }

        /// Whether the member has announced its protocol version, before which it is sent no queries.
        package var acceptsQueries: Bool { protocolNumber != nil }

        /// Classifies the member at this monotonic time.
        package func presence(now: Duration) -> MemberPresence { .init(state, absence: now - (goneSince ?? now)) }
    }

    /// The node whose view this is.
    package var localIdentity: MemberIdentity
    /// All known members, including this node, one per name and sorted by identity.
    ///
    /// Outdated members and those about to be purged are omitted.
    package var members: [Member]
    /// The live members that this node does not work with, sorted by name.
    package var outdatedMembers: [OutdatedMember]
    /// The active backend overrides, sorted by the backend and property that they override.
    package var overrides: [BackendOverride]
    /// The lowest gossip protocol version among this node and all live members.
    ///
    /// A member counts as ``GossipProtocolVersion/first`` until it announces its version.
    package var minProtocolVersion: UInt8

    package init(
        localIdentity: MemberIdentity,
        members: [Member],
        outdatedMembers: [OutdatedMember] = [],
        overrides: [BackendOverride],
        minProtocolVersion: UInt8 = GossipProtocolVersion.first
    ) {
        self.localIdentity = localIdentity
        self.members = members
        self.outdatedMembers = outdatedMembers
        self.overrides = overrides
        self.minProtocolVersion = minProtocolVersion
    }

    /// The live members, the node itself included.
    package var liveMembers: [Member] { members.filter(\.isLive) }
}

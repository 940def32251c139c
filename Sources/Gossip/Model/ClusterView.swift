/// The cluster as one node sees it at one moment; immutable, published whole.
package struct ClusterView: Sendable, Equatable {
    package struct Member: Sendable, Equatable {
        package var identity: MemberIdentity
        package var state: MemberState
        /// The first address that it advertises for gossip.
        package var address: PeerAddress
        package var otherAddresses: [PeerAddress]
        /// The facts that it announces about itself.
        package var facts: NodeFacts
        /// Whether only TCP reaches it: UDP seems to be blocked.
        package var isTCPOnly: Bool
        /// Whether neither UDP nor TCP passes between it and this node, though others reach it.
        package var isParted: Bool
        /// What does not pass to it, though other traffic does.
        package var blocked: [LinkFault]
        /// Its protocol number (``GossipProtocol``); nil until it has stated one itself.
        package var protocolNumber: UInt8?
        /// The monotonic time at which it was found dead or had left; nil while it lives.
        package var goneSince: Duration?

        /// Gathers what is known of a member.
        package init(
            identity: MemberIdentity,
            state: MemberState,
            address: PeerAddress,
            otherAddresses: [PeerAddress] = [],
            facts: NodeFacts,
            isTCPOnly: Bool = false,
            isParted: Bool = false,
            blocked: [LinkFault] = [],
            protocolNumber: UInt8? = nil,
            goneSince: Duration? = nil
        ) {
            self.identity = identity
            self.state = state
            self.address = address
            self.otherAddresses = otherAddresses
            self.facts = facts
            self.isTCPOnly = isTCPOnly
            self.isParted = isParted
            self.blocked = blocked
            self.protocolNumber = protocolNumber
            self.goneSince = goneSince
        }

        /// Whether it counts as living: alive, or suspected and not yet given up.
        package var isLiving: Bool { state == .alive || state == .suspect }
    }

    /// The node whose view this is.
    package var own: MemberIdentity
    /// Every member that is remembered, the node itself included, sorted by identity; one for each name.
    ///
    /// Those that are about to be forgotten are not here.
    package var members: [Member]
    /// The decisions in force, sorted by subject; those taken back or expired are not here.
    package var decisions: [Decision]
    /// The lowest protocol number of the node and all living members; see ``GossipProtocol``.
    package var commonProtocol: UInt8

    package init(
        own: MemberIdentity,
        members: [Member],
        decisions: [Decision],
        commonProtocol: UInt8 = GossipProtocol.first
    ) {
        self.own = own
        self.members = members
        self.decisions = decisions
        self.commonProtocol = commonProtocol
    }

    /// The living members, the node itself included.
    package var living: [Member] { members.filter(\.isLiving) }
}

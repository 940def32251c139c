/// The cluster a node belongs to; `cluster` in `/v1/status`.
package struct ClusterStatus: Sendable, Equatable, JSONFieldCodable {
    package var name = ""
    /// A non-secret identifier of the gossip encryption key, or nil if there is no key.
    package var keyID: String?
    /// Whether the operator explicitly disabled gossip encryption.
    package var isEncryptionDisabled = false
    /// Whether this node has pulled the cluster state from another member since it started.
    package var hasJoined = false
    /// Whether seeds are configured but no other member is known to be alive.
    ///
    /// Nil if not reported.
    package var hasNoLivePeers: Bool?
    /// Whether the node has no live peers although its gossip seeds include remote or unresolvable hosts.
    ///
    /// Nil if the node does not report it.
    package var isCutOffFromRemoteSeeds: Bool?
    /// The gossip protocol version that all live members support.
    package var gossipProtocolVersion: Int?

    /// Configured seed addresses that are not cluster members, each with the reason.
    ///
    /// Nil if the node does not report them.
    package var missingSeeds: [PeerProblem]?
    /// The live members that this node can reach only in part, for example because TCP is blocked.
    ///
    /// Nil if the node does not report them.
    package var partlyUnreachableMembers: [PeerProblem]?

    /// A problem in communicating with a gossip seed or a cluster member.
    package struct PeerProblem: Sendable, Equatable, JSONFieldCodable {
        /// The address of the seed, or the name of the member, that has the problem.
        package var name = ""
        /// A machine-readable code, such as `other_key` or `tcp_blocked`.
        package var code = ""
        /// A description of the problem and its remedy.
        package var message = ""

        package init() {}

        package init(name: String, code: String, message: String) {
            (self.name, self.code, self.message) = (name, code, message)
        }

        package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
            try json.field("name", &name)
            try json.field("trouble", &code)
            try json.field("text", &message)
        }
    }

    package init() {}

    package init(
        name: String,
        keyID: String?,
        isEncryptionDisabled: Bool,
        hasJoined: Bool,
        hasNoLivePeers: Bool? = nil,
        isCutOffFromRemoteSeeds: Bool? = nil,
        gossipProtocolVersion: Int? = nil,
        missingSeeds: [PeerProblem]? = nil,
        blockedMembers: [PeerProblem]? = nil
    ) {
        self.name = name
        self.keyID = keyID
        self.isEncryptionDisabled = isEncryptionDisabled
        self.hasJoined = hasJoined
        self.hasNoLivePeers = hasNoLivePeers
        self.isCutOffFromRemoteSeeds = isCutOffFromRemoteSeeds
        self.gossipProtocolVersion = gossipProtocolVersion
        self.missingSeeds = missingSeeds
        self.partlyUnreachableMembers = blockedMembers
    }

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("name", &name)
        try json.nullableField("key_id", &keyID)
        try json.field("insecure", &isEncryptionDisabled)
        try json.field("joined", &hasJoined)
        try json.nullableField("alone", &hasNoLivePeers)
        try json.nullableField("cut_off", &isCutOffFromRemoteSeeds)
        try json.nullableField("protocol", &gossipProtocolVersion)
        try json.optionalField("missing_seeds", &missingSeeds)
        try json.optionalField("blocked_members", &partlyUnreachableMembers)
    }
}

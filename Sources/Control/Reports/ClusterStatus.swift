/// The cluster a node belongs to; `cluster` in `/v1/status`.
package struct ClusterStatus: Sendable, Equatable, JSONRecord {
    package var name = ""
    /// A non-secret identifier of the gossip encryption key, or nil if there is no key.
    package var keyID: String?
    /// Whether the operator explicitly disabled gossip encryption.
    package var insecure = false
    /// Whether this node has pulled the cluster state from another member since it started.
    package var joined = false
    /// Whether seeds are configured but no other member is known to be alive.
    ///
    /// Nil if not reported.
    package var isAlone: Bool?
    /// Whether the node is alone although some seeds are on other hosts or cannot be resolved.
    ///
    /// Nil if not reported.
    package var isIsolated: Bool?
    /// The gossip protocol version that all live members support.
    ///
    /// Nil from releases without protocol versions.
    package var protocolNumber: Int?

    /// Configured seed addresses that are not cluster members, each with the reason.
    ///
    /// Nil if the node does not report them.
    package var missingSeeds: [PeerProblem]?
    /// Live members to which some of this node's traffic is blocked.
    ///
    /// Nil if not reported.
    package var blockedMembers: [PeerProblem]?

    /// A problem with a seed or a member.
    package struct PeerProblem: Sendable, Equatable, JSONRecord {
        /// The configured seed address, or the member's name.
        package var name = ""
        /// A machine-readable code, such as `other_key` or `tcp_blocked`.
        package var code = ""
        /// A description of the problem and its remedy.
        package var message = ""

        package init() {}

        package init(name: String, code: String, message: String) {
            (self.name, self.code, self.message) = (name, code, message)
        }

        package mutating func fields(_ json: inout JSONFields) throws {
            try json.value("name", &name)
            try json.value("trouble", &code)
            try json.value("text", &message)
        }
    }

    package init() {}

    package init(
        name: String,
        keyID: String?,
        insecure: Bool,
        joined: Bool,
        isAlone: Bool? = nil,
        isIsolated: Bool? = nil,
        protocolNumber: Int? = nil,
        missingSeeds: [PeerProblem]? = nil,
        blockedMembers: [PeerProblem]? = nil
    ) {
        self.name = name
        self.keyID = keyID
        self.insecure = insecure
        self.joined = joined
        self.isAlone = isAlone
        self.isIsolated = isIsolated
        self.protocolNumber = protocolNumber
        self.missingSeeds = missingSeeds
        self.blockedMembers = blockedMembers
    }

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("name", &name)
        try json.nullable("key_id", &keyID)
        try json.value("insecure", &insecure)
        try json.value("joined", &joined)
        try json.nullable("alone", &isAlone)
        try json.nullable("cut_off", &isIsolated)
        try json.nullable("protocol", &protocolNumber)
        try json.optional("missing_seeds", &missingSeeds)
        try json.optional("blocked_members", &blockedMembers)
    }
}

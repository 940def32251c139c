/// The cluster a node belongs to; `cluster` in `/v1/status`.
package struct ClusterStatus: Sendable, Equatable, JSONRecord {
    package var name = ""
    /// An identifier of the key that packets are sealed with, which does not give the key away; nil without a key.
    package var keyID: String?
    /// Whether packets are not sealed, by the operator's explicit wish.
    package var insecure = false
    /// Whether the state was pulled from another member since the node started.
    package var joined = false
    /// Whether no other member is known to live, though the configuration names some; nil from a node that does not tell.
    package var alone: Bool?
    /// Whether it is alone although some configured members are on other hosts, or cannot be looked up; nil from a node that does
    /// not tell.
    package var cutOff: Bool?
    /// The protocol number of gossip that all living members understand, which grows with releases; nil from a node that does not
    /// know such numbers.
    package var protocolNumber: Int?

    /// Members to join that do not take part; nil from a node that does not tell.
    package var missingSeeds: [Trouble]?
    /// Living members that not all traffic of this node reaches; nil from a node that does not tell.
    package var blockedMembers: [Trouble]?

    /// What is wrong with a member to join, or with a member.
    package struct Trouble: Sendable, Equatable, JSONRecord {
        /// A member to join as the configuration has it, or a member's name.
        package var name = ""
        /// A word for programs, such as `other_key` or `tcp_blocked`.
        package var trouble = ""
        /// What is wrong, and what to do.
        package var text = ""

        package init() {}

        package init(name: String, trouble: String, text: String) {
            (self.name, self.trouble, self.text) = (name, trouble, text)
        }

        package mutating func fields(_ json: inout JSONFields) throws {
            try json.value("name", &name)
            try json.value("trouble", &trouble)
            try json.value("text", &text)
        }
    }

    /// A report to be read into.
    package init() {}

    package init(
        name: String,
        keyID: String?,
        insecure: Bool,
        joined: Bool,
        alone: Bool? = nil,
        cutOff: Bool? = nil,
        protocolNumber: Int? = nil,
        missingSeeds: [Trouble]? = nil,
        blockedMembers: [Trouble]? = nil
    ) {
        self.name = name
        self.keyID = keyID
        self.insecure = insecure
        self.joined = joined
        self.alone = alone
        self.cutOff = cutOff
        self.protocolNumber = protocolNumber
        self.missingSeeds = missingSeeds
        self.blockedMembers = blockedMembers
    }

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("name", &name)
        try json.nullable("key_id", &keyID)
        try json.value("insecure", &insecure)
        try json.value("joined", &joined)
        try json.nullable("alone", &alone)
        try json.nullable("cut_off", &cutOff)
        try json.nullable("protocol", &protocolNumber)
        try json.optional("missing_seeds", &missingSeeds)
        try json.optional("blocked_members", &blockedMembers)
    }
}

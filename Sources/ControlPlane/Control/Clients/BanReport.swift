/// An active ban or operator-set rate limit.
package struct BanReport: Sendable, Equatable, JSONFieldCodable {
    /// The banned client: an IP address, a CIDR network, or `key-` followed by a hash of the request value that identifies it.
    package var client = ""
    /// The allowed requests per minute, or nil for a full ban.
    package var requestsPerMinute: Int?
    package var reason = ""
    /// The node that created the ban.
    package var originNode = ""
    /// The start of the ban, in Unix seconds.
    package var startedAt = 0.0
    package var expiresAt = 0.0

    package init() {}

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("client", &client)
        try json.nullableField("limit", &requestsPerMinute)
        try json.field("reason", &reason)
        try json.field("origin", &originNode)
        try json.field("since", &startedAt)
        try json.field("until", &expiresAt)
    }
}

/// The body of `/v1/bans`.
package struct BansDocument: Sendable, Equatable, JSONFieldCodable {
    /// The load status of an IP blocklist on the queried node.
    package struct BlocklistStatus: Sendable, Equatable, Codable {
        package var name: String
        package var entryCount: Int
        /// The error from the last attempt to load the IP blocklist.
        package var error: String?

        private enum CodingKeys: String, CodingKey { case name, entryCount = "entries", error }

        package init(name: String, entryCount: Int, error: String?) {
            (self.name, self.entryCount, self.error) = (name, entryCount, error)
        }
    }

    /// The bans, newest first.
    ///
    /// A long list is truncated.
    package var bans: [BanReport] = []
    package var totalBanCount = 0
    package var blocklists: [BlocklistStatus] = []
    /// The reason the change could not be saved to disk, if any.
    package var persistenceError: String?
    package var propagation = BanPropagationResult()

    package init() {}

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("bans", &bans)
        try json.field("count", &totalBanCount)
        try json.field("lists", &blocklists)
        try json.optionalField("not_kept", &persistenceError)
        try json.optionalField("not_reached", &propagation.unreachableMembers)
        try json.optionalField("not_confirmed", &propagation.unconfirmedMembers)
        try json.optionalField("local_only", &propagation.isLocalOnly)
    }
}

/// The other members on which a ban command may not have taken full effect.
///
/// A property is nil if there is nothing to report.
package struct BanPropagationResult: Sendable, Equatable {
    package var unreachableMembers: [String]?
    /// The members that received the change but did not confirm storing it, with the reason for each.
    package var unconfirmedMembers: [String: String]?
    /// Whether the ban applies only to this node, because a cluster without an encryption key does not share bans.
    package var isLocalOnly: Bool?

    package init(
        unreachableMembers: [String] = [],
        unconfirmedMembers: [String: String] = [:],
        isLocalOnly: Bool = false
    ) {
        self.unreachableMembers = unreachableMembers.isEmpty ? nil : unreachableMembers
        self.unconfirmedMembers = unconfirmedMembers.isEmpty ? nil : unconfirmedMembers
        self.isLocalOnly = isLocalOnly ? true : nil
    }

    /// The warnings that `apus ban` and `apus unban` print.
    package var warnings: [String] {
        let names = unreachableMembers.map { "not notified: \($0.joined(separator: ", "))" }
        if isLocalOnly == true {
            let cause = "the change applies only to this node, because cluster.insecure disables sharing bans"
            return ["\(cause); set cluster.key_file, or repeat the command on each node"] + [names].compactMap(\.self)
        }
        return (names.map { ["\($0). Members sync when they are reachable again; see apus members"] } ?? [])
            + (unconfirmedMembers ?? [:]).map { "\($0) has not confirmed storing the change: \($1)" }.sorted()
    }
}

/// An operator's request to ban, rate-limit or unban a client.
package struct BanRequest: Sendable, Equatable {
    package var client: String
    /// The ban's duration.
    ///
    /// Nil unbans the client.
    package var duration: Duration?
    /// The allowed requests per minute, or nil for a full ban.
    package var requestsPerMinute: Int?
    package var reason = ""
    /// The IP addresses of the operator who sent the command; a ban that covers one is rejected to prevent a lockout.
    package var operatorAddresses: [String] = []

    package init(client: String, duration: Duration?) { (self.client, self.duration) = (client, duration) }
}

/// Lists bans and executes ban commands for the admin API.
package protocol BanCommandHandler: Sendable {
    /// Returns the newest bans, or those of one client.
    ///
    /// Returns nil if `client` is not an address, network or key.
    func report(forClient client: String?, maxBans: Int) async -> BansDocument?
    func execute(_ request: BanRequest) async -> (outcome: AdminCommandOutcome, delivery: BanPropagationResult)
}

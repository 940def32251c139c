/// A ban or an operator's limit that holds.
package struct BanReport: Sendable, Equatable, JSONRecord {
    /// An address, a network, or `key-` and a hash.
    package var client = ""
    /// Requests a minute that it may send; nil for none at all.
    package var limit: Int?
    package var reason = ""
    /// The node that has made it.
    package var origin = ""
    /// In seconds since 1970.
    package var since = 0.0
    package var until = 0.0

    package init() {}

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("client", &client)
        try json.nullable("limit", &limit)
        try json.value("reason", &reason)
        try json.value("origin", &origin)
        try json.value("since", &since)
        try json.value("until", &until)
    }
}

/// The body of `/v1/bans`.
package struct BansDocument: Sendable, Equatable, JSONRecord {
    /// A list of addresses at the node that is asked.
    package struct List: Sendable, Equatable, Codable {
        package var name: String
        package var entries: Int
        /// Why it could not be read the last time.
        package var error: String?

        private enum CodingKeys: String, CodingKey { case name, entries, error }

        package init(name: String, entries: Int, error: String?) {
            (self.name, self.entries, self.error) = (name, entries, error)
        }
    }

    /// The newest first, and not all where there are many.
    package var bans: [BanReport] = []
    package var count = 0
    package var lists: [List] = []
    /// Why a command's change is not on the node's disk.
    package var notKept: String?

    package init() {}

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("bans", &bans)
        try json.value("count", &count)
        try json.value("lists", &lists)
        try json.optional("not_kept", &notKept)
    }
}

/// An operator's command to ban a client, to limit it, or to take that back.
package struct BanOrder: Sendable, Equatable {
    package var client: String
    /// Nil takes a ban back.
    package var duration: Duration?
    /// Requests a minute; nil for a ban.
    package var limit: Int?
    package var reason = ""
    /// Addresses that the operator is known to come from, which are never banned.
    package var own: [String] = []

    package init(client: String, duration: Duration?) { (self.client, self.duration) = (client, duration) }
}

/// Knows who is banned, and carries out operators' commands about that.
package protocol BanDesk: Sendable {
    /// The newest bans, or those that hold for one client; nil where that is no address, network or key.
    func report(client: String?, most: Int) async -> BansDocument?
    func carryOut(_ order: BanOrder) async -> CommandOutcome
}

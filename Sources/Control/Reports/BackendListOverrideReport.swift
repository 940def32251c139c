/// An active override that adds a backend to a pool or removes one.
package struct BackendListOverrideReport: Sendable, Equatable, JSONRecord {
    package var pool = ""
    package var address = ""
    package var change = Change.added
    /// The weight of an added backend, or nil for a removed one.
    package var weight: Int?
    /// The node on which the override was made.
    package var origin = ""
    /// Seconds until the override expires, or nil for never.
    package var secondsUntilExpiry: Double?

    package enum Change: String, Sendable, Equatable, Codable {
        case added = "added"
        case removed = "removed"
    }

    package init() {}

    package init(
        pool: String,
        address: String,
        change: Change,
        weight: Int? = nil,
        origin: String,
        secondsUntilExpiry: Double? = nil
    ) {
        self.pool = pool
        self.address = address
        self.change = change
        self.weight = weight
        self.origin = origin
        self.secondsUntilExpiry = secondsUntilExpiry
    }

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("pool", &pool)
        try json.value("address", &address)
        try json.value("change", &change)
        try json.nullable("weight", &weight)
        try json.value("origin", &origin)
        try json.nullable("expires_seconds", &secondsUntilExpiry)
    }
}

/// The body of `/v1/additions`.
struct BackendListOverridesDocument: Codable {
    var additions: [BackendListOverrideReport]

    private enum CodingKeys: String, CodingKey { case additions }
}

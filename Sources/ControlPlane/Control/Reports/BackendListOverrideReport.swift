/// An active override that adds a backend to a pool or removes one.
package struct BackendListOverrideReport: Sendable, Equatable, JSONFieldCodable {
    package var pool = ""
    package var address = ""
    package var change = Change.added
    /// The weight of an added backend, or nil for a removed one.
    package var weight: Int?
    /// The node on which the override was made.
    package var originNode = ""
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
        originNode: String,
        secondsUntilExpiry: Double? = nil
    ) {
        self.pool = pool
        self.address = address
        self.change = change
        self.weight = weight
        self.originNode = originNode
        self.secondsUntilExpiry = secondsUntilExpiry
    }

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("pool", &pool)
        try json.field("address", &address)
        try json.field("change", &change)
        try json.nullableField("weight", &weight)
        try json.field("origin", &originNode)
        try json.nullableField("expires_seconds", &secondsUntilExpiry)
    }
}

/// The body of `/v1/additions`.
struct BackendListOverridesDocument: Codable {
    var overrides: [BackendListOverrideReport]

    private enum CodingKeys: String, CodingKey { case overrides = "additions" }
}

/// An operator's active override of a backend: a weight, a drain, an addition or a removal.
package struct BackendOverrideReport: Sendable, Equatable, JSONFieldCodable {
    /// The kind of override.
    package enum Change: String, Sendable, Equatable, Codable {
        case weight = "weight"
        /// The backend receives no new requests or connections.
        case drain = "drain"
        case added = "added"
        case removed = "removed"
    }

    package var pool = ""
    /// The backend's name, or its address if it was added or removed.
    package var backend = ""
    package var change = Change.drain
    /// The overriding weight, if the override sets one.
    package var weight: Int?
    /// The node on which the override was made.
    package var originNode = ""
    /// The creation time in Unix seconds.
    package var createdAt = 0.0
    /// Seconds until the override expires, or nil for never.
    package var secondsUntilExpiry: Double?
    /// Whether the override also ends after service discovery has omitted the backend for a while.
    package var expiresWhenBackendLeavesPool = false

    package init() {}

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("pool", &pool)
        try json.field("backend", &backend)
        try json.field("change", &change)
        try json.nullableField("weight", &weight)
        try json.field("origin", &originNode)
        try json.field("decided_at", &createdAt)
        try json.nullableField("expires_seconds", &secondsUntilExpiry)
        try json.field("ends_with_address", &expiresWhenBackendLeavesPool)
    }
}

/// The body of `/v1/decisions`.
package struct BackendOverridesDocument: Codable {
    var overrides: [BackendOverrideReport]
    /// Why a removal could not be saved to disk.
    package var persistenceError: String?
    /// Why other members have not stored the change, by member.
    package var unconfirmedMembers: [String: String]?

    private enum CodingKeys: String, CodingKey {
        case overrides = "decisions"
        case persistenceError = "not_kept"
        case unconfirmedMembers = "not_confirmed"
    }
}

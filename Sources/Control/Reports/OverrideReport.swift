/// An active backend override of any kind.
package struct OverrideReport: Sendable, Equatable, JSONRecord {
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
    package var origin = ""
    /// The creation time in Unix seconds.
    package var createdAt = 0.0
    /// Seconds until the override expires, or nil for never.
    package var secondsUntilExpiry: Double?
    /// Whether the override also ends after service discovery has omitted the backend for a while.
    package var endsWithAddress = false

    package init() {}

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("pool", &pool)
        try json.value("backend", &backend)
        try json.value("change", &change)
        try json.nullable("weight", &weight)
        try json.value("origin", &origin)
        try json.value("decided_at", &createdAt)
        try json.nullable("expires_seconds", &secondsUntilExpiry)
        try json.value("ends_with_address", &endsWithAddress)
    }
}

/// The body of `/v1/decisions`.
struct OverridesDocument: Codable {
    var overrides: [OverrideReport]

    private enum CodingKeys: String, CodingKey { case overrides = "decisions" }
}

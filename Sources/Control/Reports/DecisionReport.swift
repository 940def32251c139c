/// A decision of an operator that holds, of any kind.
package struct DecisionReport: Sendable, Equatable, JSONRecord {
    /// What is decided about a backend.
    package enum Change: String, Sendable, Equatable, Codable {
        case weight = "weight"
        /// That it gets no new work.
        case drain = "drain"
        case added = "added"
        case removed = "removed"
    }

    package var pool = ""
    /// The backend's name, or its address where it was added or removed.
    package var backend = ""
    package var change = Change.drain
    /// The weight that was decided; nil for a decision about something else.
    package var weight: Int?
    /// The name of the node it was decided on.
    package var origin = ""
    /// When, in seconds since 1970.
    package var decidedAt = 0.0
    /// Seconds until it ends by itself; nil for never.
    package var expiresSeconds: Double?
    /// Whether it also ends once the lists that the pool is made from have left the backend out for a while.
    package var endsWithAddress = false

    /// A report to be read into.
    package init() {}

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("pool", &pool)
        try json.value("backend", &backend)
        try json.value("change", &change)
        try json.nullable("weight", &weight)
        try json.value("origin", &origin)
        try json.value("decided_at", &decidedAt)
        try json.nullable("expires_seconds", &expiresSeconds)
        try json.value("ends_with_address", &endsWithAddress)
    }
}

/// The body of `/v1/decisions`.
struct DecisionsDocument: Codable {
    var decisions: [DecisionReport]

    private enum CodingKeys: String, CodingKey { case decisions }
}

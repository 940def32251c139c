/// An operator's decision that a pool has a backend or does not, which has not been taken back.
package struct AdditionReport: Sendable, Equatable, JSONRecord {
    package var pool = ""
    package var address = ""
    package var change = Change.added
    /// The weight of one that was added; nil for one that was removed.
    package var weight: Int?
    /// The name of the node it was decided on.
    package var origin = ""
    /// Seconds until it ends by itself; nil for never.
    package var expiresSeconds: Double?

    package enum Change: String, Sendable, Equatable, Codable {
        /// The pool has the backend.
        case added = "added"
        case removed = "removed"
    }

    /// A report to be read into.
    package init() {}

    package init(
        pool: String,
        address: String,
        change: Change,
        weight: Int? = nil,
        origin: String,
        expiresSeconds: Double? = nil
    ) {
        self.pool = pool
        self.address = address
        self.change = change
        self.weight = weight
        self.origin = origin
        self.expiresSeconds = expiresSeconds
    }

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("pool", &pool)
        try json.value("address", &address)
        try json.value("change", &change)
        try json.nullable("weight", &weight)
        try json.value("origin", &origin)
        try json.nullable("expires_seconds", &expiresSeconds)
    }
}

/// The body of `/v1/additions`.
struct AdditionsDocument: Codable {
    var additions: [AdditionReport]

    private enum CodingKeys: String, CodingKey { case additions }
}
